package controlplane_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubelettest"
)

type machine = kubelettest.Kubelet

// newMachine returns a node with the manifests of all().
func newMachine(t *testing.T) *machine {
	t.Helper()
	dir := t.TempDir()
	n := controlplane.Node{Folder: filepath.Join(dir, "manifests"), Parked: filepath.Join(dir, "etcd-restore", "id"), PodDirs: filepath.Join(dir, "pods"), Grace: 2 * time.Second}
	for _, sub := range []string{n.Folder, n.PodDirs} {
		kit.Must(t, os.MkdirAll(sub, 0o700))
	}
	for _, p := range all() {
		kit.Must(t, os.WriteFile(filepath.Join(n.Folder, p.File), []byte(p.Component), 0o600))
	}
	return kubelettest.New(n)
}

func pod(component string) controlplane.Pod {
	return controlplane.Pod{Component: component, File: component + ".yaml", Namespace: "kube-system", Name: component}
}

func all() []controlplane.Pod {
	return []controlplane.Pod{pod("kube-apiserver"), pod("kube-scheduler"), pod(controlplane.Etcd)}
}

package node

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// unmounted returns the file systems that are configured for directories of the control plane, but not
// mounted. Files that are missing in such a directory are probably on that file system.
func (l *inspector) unmounted(ctx context.Context) []disk.Mount {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	f := l.facts
	paths := []string{nodesetup.KubernetesDir, f.Setup.Manifests, f.Setup.Certificates, f.Setup.Kubelet.Config, f.Setup.Kubelet.RootDir, l.cfg.Runs}
	if !f.usesOtherHosts() {
		paths = append(paths, f.Data.Dir.Path)
	}
	if f.Data.WAL != nil {
		paths = append(paths, f.Data.WAL.Path)
	}
	return disk.MissingMounts(ctx, l.node.Root, paths...)
}

// reset reports whether kubeadm reset was run. It empties three directories without removing them, and
// removes the kubeconfigs next to them. A node whose kubelet is only stopped, or configured elsewhere,
// still has the kubelet's certificates.
func (l *inspector) reset() bool {
	for _, dir := range []string{nodesetup.DefaultManifests, l.facts.Setup.Certificates, nodesetup.DefaultKubeletDir} {
		entries, err := os.ReadDir(l.node.Path(dir))
		if err != nil {
			return false
		}
		if len(entries) > 0 {
			return false
		}
	}

	for _, name := range []string{"admin.conf", "kubelet.conf", "controller-manager.conf", "scheduler.conf"} {
		if _, err := os.Lstat(l.node.Path(nodesetup.KubernetesDir + "/" + name)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return len(l.facts.Unmounted) == 0
}

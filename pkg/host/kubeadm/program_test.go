package kubeadm

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// kubeadm reaches the cluster without a proxy, but never copies that exception into a pod. TestInhabited in test/e2e
// runs the real kubeadm behind a proxy.
func TestProxy(t *testing.T) {
	dir := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(dir, "kubeadm"), []byte("#!/bin/sh\nprintf %s \"$NO_PROXY\"\n"), 0o700))
	t.Setenv("PATH", dir)
	t.Setenv("NO_PROXY", "localhost")
	for command, want := range map[string]string{
		"init phase upload-config all":      "*",
		"init phase mark-control-plane":     "*",
		"token create --print-join-command": "*",
		"init phase control-plane all":      "localhost",
		"init phase addon kube-proxy":       "localhost",
		"join 10.0.0.1:6443":                "localhost",
	} {
		if got, err := Run(t.Context(), strings.Fields(command)...); err != nil || got != want {
			t.Errorf("kubeadm %s has NO_PROXY=%s, want %s: %v", command, got, want, err)
		}
	}
}

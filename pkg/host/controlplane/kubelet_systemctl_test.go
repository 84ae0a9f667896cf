package controlplane

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// The kubelet gets a signal if systemctl is missing, or fails in a pod. A failure on the host is reported instead.
func TestRestartWithoutSystemctl(t *testing.T) {
	need.Linux(t)
	for name, tc := range map[string]struct {
		script                 string // of systemctl; "" if it is missing
		inPod, signaled, fails bool
	}{
		"missing":           {signaled: true},
		"works in a pod":    {script: "exit 0", inPod: true},
		"fails in a pod":    {script: "exit 1", inPod: true, signaled: true},
		"fails on the host": {script: "exit 1", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			kubelet := startKubelet(t)
			dir := t.TempDir()
			t.Setenv("PATH", dir)
			if tc.script != "" {
				kit.Must(t, os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\n"+tc.script+"\n"), 0o700))
			}
			if tc.inPod {
				t.Setenv(disk.ViewVariable, "")
			}

			if err := restartUnit(t.Context(), kubelet.Process.Pid); (err != nil) != tc.fails {
				t.Fatalf("got %v", err)
			}

			if !tc.signaled {
				kit.Must(t, kubelet.Process.Signal(syscall.SIGKILL))
			}
			if err := kubelet.Wait(); (err == nil) != tc.signaled { // it exits with 0 at SIGTERM
				t.Errorf("the kubelet has ended with %v", err)
			}
		})
	}
}

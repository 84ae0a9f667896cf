package pod

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// A dynamically linked program is refused before a pod is created. The image of
// kube-proxy has no libraries, and the error there would only be "no such file".
func TestDynamicallyLinked(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	dynamic, err := exec.LookPath("ls")
	if err != nil {
		t.Fatal(err)
	}
	_, err = buildFor(transport.Program{File: dynamic}, Target{Name: "cp1"})
	if !errors.Is(err, transport.ErrProgram) || !strings.Contains(err.Error(), "dynamically linked") {
		t.Errorf("%v", err)
	}
}

// Only a pod that does not see the processes of its node mounts the node's tools.
func TestToolsOfNode(t *testing.T) {
	t.Parallel()
	c := &Cluster{name: random}
	for _, hostPID := range []bool{false, true} {
		mounted := false
		for _, m := range c.helper(Target{fallback: true}, Options{HostPID: hostPID}).Spec.Containers[0].VolumeMounts {
			mounted = mounted || m.MountPath == transport.NodeTools+"/usr" && m.ReadOnly
		}
		if mounted == hostPID {
			t.Errorf("hostPID: %t, mounted: %t", hostPID, mounted)
		}
	}
}

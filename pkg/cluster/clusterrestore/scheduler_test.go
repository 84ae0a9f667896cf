package clusterrestore

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// Without any scheduler, the lease of the controller manager can still be removed.
func TestMayMissScheduler(t *testing.T) {
	t.Parallel()
	without := noderun.Part{Manifests: []noderun.Manifest{{Component: "kube-apiserver", File: "a"}}}
	with := noderun.Part{Manifests: []noderun.Manifest{{Component: "kube-apiserver", File: "a"}, {Component: "kube-scheduler", File: "s"}}}
	p := &Plan{Nodes: map[string]noderun.Part{"cp1": without}}
	if p.mayMiss("kube-scheduler") || !p.mayMiss("kube-controller-manager") {
		t.Error("only a scheduler may be missing on all nodes")
	}

	p.Nodes["cp2"] = with
	if !p.mayMiss("kube-scheduler") {
		t.Error("cp2 would remove the lease of a scheduler that may be running on cp1")
	}
}

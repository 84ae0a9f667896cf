package controlplane_test

import (
	"context"
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// exitedEtcd is a runtime whose only container has exited.
type exitedEtcd struct {
	controlplane.Runtime
	attempt uint32 // 0 for the first start
}

func (r exitedEtcd) Pods(context.Context, cri.Filter) ([]cri.Pod, error) {
	containers := []cri.Container{{Name: "etcd", State: cri.Exited, Attempt: r.attempt}}
	return []cri.Pod{{Name: "etcd-cp1", Namespace: "kube-system", Static: true, Containers: containers}}, nil
}

func TestThirdExit(t *testing.T) {
	t.Parallel()
	for exits, want := range map[uint32]error{2: nil, 3: controlplane.ErrCrashed} {
		n := controlplane.Node{Runtime: exitedEtcd{attempt: exits - 1}}
		err := n.Crashed(t.Context(), controlplane.Pod{Component: "etcd", Namespace: "kube-system", Name: "etcd"})
		if !errors.Is(err, want) {
			t.Errorf("after %d exits: %v", exits, err)
		}
	}
}

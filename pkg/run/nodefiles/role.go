package nodefiles

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
)

// MarkControlPlane gives the node's Node the label of the control plane, and its taint if arg is decision.WithTaint. A kubelet
// may not set that label when it registers.
func MarkControlPlane(_ context.Context, n Node, arg string) (*Change, error) {
	if _, err := n.access(); err != nil {
		return nil, err
	}

	name := n.NodeName()
	taint := arg == decision.WithTaint
	does := "give the Node " + name + " the control-plane label"
	if taint {
		does += " and taint"
	}
	return &Change{Does: does, Do: func(ctx context.Context, _ string) error {
		return n.askServer(ctx, func(c *apiserver.Client, ctx context.Context) error { return c.MarkControlPlane(ctx, name, taint) })
	}}, nil
}

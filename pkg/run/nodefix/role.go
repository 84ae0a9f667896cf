package nodefix

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
)

// planMark gives the node's Node the label of the control plane, and may add its taint. A kubelet
// may not set that label when it registers.
func planMark(_ context.Context, n *Node, a decision.MarkControlPlane) (*Plan, error) {
	if _, err := n.access(); err != nil {
		return nil, err
	}

	name := n.NodeName()

	does := "give the Node " + name + " the control-plane label"
	if a.Taint {
		does += " and taint"
	}
	return &Plan{Does: does, Effect: changing("the Node " + name), Do: func(ctx context.Context, _ string) error {
		return n.askServer(ctx, func(c *apiserver.Client, ctx context.Context) error { return c.MarkControlPlane(ctx, name, a.Taint) })
	}}, nil
}

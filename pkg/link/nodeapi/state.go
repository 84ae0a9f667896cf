package nodeapi

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// ErrNoNode is returned on a machine that is not a kubeadm control-plane node.
var ErrNoNode = reason.New(reason.NotControlPlane, "not a kubeadm control-plane node")

// StatusRequest is the request of StatusTrying.
type StatusRequest struct{ TryEtcd []string }

// Status is the report of a node, with its unfinished runs.
type Status struct {
	topology.Report
	Runs struct {
		Error      string
		Unfinished []Run
	}
}

// Status returns all that the node knows about itself.
func (c Client) Status(ctx context.Context) (Status, error) { return c.StatusTrying(ctx, nil) }

// StatusTrying is like Status. The node also tests some URLs of etcd as its API server would use them.
func (c Client) StatusTrying(ctx context.Context, urls []string) (Status, error) {
	return ask[Status](ctx, c, request{name: "status", input: StatusRequest{urls}, timeout: checkTimeout})
}

// Role contains the parts of a control plane that a node runs.
type Role struct{ Etcd, APIServer bool }

// Role returns the role of the node. It is faster than Status.
func (c Client) Role(ctx context.Context) (Role, error) {
	return ask[Role](ctx, c, request{name: "role", timeout: Timeout})
}

// Machine returns a text that identifies the running machine.
func (c Client) Machine(ctx context.Context) (string, error) {
	out, err := c.raw(ctx, request{name: "machine", timeout: Timeout})
	return string(out), err
}

// FactsRequest selects the facts for the checks of a control plane.
type FactsRequest struct {
	Run          string // ID of the restore; "" is the last one
	HashRevision int64  // revision at which the member hashes its data; 0: it computes no hash
	SkipNodes    bool   // the node does not list the Nodes and their leases
	TryPod       bool   // the node creates a pod as a dry run
}

// Facts returns the facts for the checks of a control plane.
func (c Client) Facts(ctx context.Context, r FactsRequest) (proof.Facts, error) {
	return ask[proof.Facts](ctx, c, request{name: "check", input: r, timeout: checkTimeout})
}

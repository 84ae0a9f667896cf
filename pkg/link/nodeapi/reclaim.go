package nodeapi

import "context"

// ReclaimStep is a step that frees space in the database of a running etcd.
type ReclaimStep string

// The steps, in their order.
const (
	Compact    ReclaimStep = "compact"    // on all members
	Defragment ReclaimStep = "defragment" // only the node's member
	Disarm     ReclaimStep = "disarm"     // the NOSPACE alarms of all members
)

// ReclaimRequest names a step, and the cluster for it.
type ReclaimRequest struct {
	Step      ReclaimStep
	ClusterID string // hexadecimal; the node refuses the step in another cluster
	Revision  int64  // up to which the history is compacted
}

// Reclaim carries out a step on the node's etcd.
func (c Client) Reclaim(ctx context.Context, r ReclaimRequest) error {
	return c.do(ctx, request{name: "reclaim", input: r, timeout: workTimeout, repeat: replay})
}

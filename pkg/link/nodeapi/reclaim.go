package nodeapi

import (
	"context"
	"strconv"
)

// ReclaimStep is a step that frees space in the database of a running etcd.
type ReclaimStep string

// The steps, in their order.
const (
	Compact    ReclaimStep = "compact"    // on all members
	Defragment ReclaimStep = "defragment" // only the node's member
	Disarm     ReclaimStep = "disarm"     // the NOSPACE alarms of all members
)

// ReclaimRequest is the request of node reclaim.
type ReclaimRequest struct {
	Step      ReclaimStep
	ClusterID string // hexadecimal; the node refuses the step in another cluster
	Revision  int64  // up to which the history is compacted
}

// Reclaim carries out a step on the node's etcd.
func (c Client) Reclaim(ctx context.Context, r ReclaimRequest) error {
	args := command("reclaim", string(r.Step), "--cluster-id="+r.ClusterID, "--revision="+strconv.FormatInt(r.Revision, 10))
	return c.do(ctx, request{args: args, timeout: workTimeout, repeat: replay})
}

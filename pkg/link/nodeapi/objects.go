package nodeapi

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
)

// KeysRequest asks a node to compare a snapshot on the workstation with its etcd.
type KeysRequest struct {
	Question kubediff.Question
	Limit    time.Duration // after this time, the node answers with what it has found
}

// Keys returns the keys that differ.
func (c Client) Keys(ctx context.Context, r KeysRequest) (kubediff.Answer, error) {
	packed, err := askSnapshot[[]byte](ctx, c, "keys", r)
	if err != nil {
		return kubediff.Answer{}, err
	}
	return kubediff.Unpack(packed)
}

// ObjectsRequest asks a node to compare one of its snapshots with etcd.
type ObjectsRequest struct {
	Path      string
	Endpoints []string      // of another member, if the node's own one does not serve
	Limit     time.Duration // as in KeysRequest
}

// Objects returns how a restore of the snapshot would change the objects.
func (c Client) Objects(ctx context.Context, r ObjectsRequest) (kubediff.RestoreSummary, error) {
	return askSnapshot[kubediff.RestoreSummary](ctx, c, "objects", r)
}

// NodesBefore returns the states of the Nodes in the data that the restore with an ID has replaced on the node.
func (c Client) NodesBefore(ctx context.Context, run string) (contents.NodeStates, error) {
	return askSnapshot[contents.NodeStates](ctx, c, "nodes-before", run)
}

package nodeapi

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodevolume"
)

// VolumeAction is what a work pod does on the claim of its member.
type VolumeAction string

// The actions. Except for Describe, each is a method of [nodevolume.Run].
const (
	Describe    VolumeAction = "describe"
	CheckPlan   VolumeAction = "check-plan"
	Stage       VolumeAction = "stage"
	Unstage     VolumeAction = "unstage"
	SetAside    VolumeAction = "set-aside"
	PutBack     VolumeAction = "put-back"
	Prove       VolumeAction = "prove"
	Place       VolumeAction = "place"
	MayJoin     VolumeAction = "may-join"
	Report      VolumeAction = "report"
	AddLearner  VolumeAction = "join"
	Promote     VolumeAction = "promote"
	PruneVolume VolumeAction = "prune"
)

// VolumeRequest is a request to a work pod. It is sent on standard input, so that no list of processes shows it.
type VolumeRequest struct {
	Action  VolumeAction
	Run     string
	Timeout time.Duration // for an action that waits for etcd; 0: none

	RootHash string             `json:",omitzero"` // for Describe
	Plan     noderestore.Plan   `json:",omitzero"` // for CheckPlan and Stage
	Snapshot string             `json:",omitzero"` // for Stage: the path in the work pod
	Cluster  nodevolume.Cluster `json:",omitzero"` // for MayJoin, Report, AddLearner and Promote

	Urgent bool `json:",omitempty"` // for Stage: the cluster is down
}

// ChangeVolume lets a work pod carry out an action.
func (c Client) ChangeVolume(ctx context.Context, r VolumeRequest) error {
	return c.do(ctx, request{name: "volume", input: r, timeout: workTimeout, repeat: replayOrRestart, piped: true})
}

// ReportRejoin returns the facts for the rules of a rejoin. The request has the action Report.
func (c Client) ReportRejoin(ctx context.Context, r VolumeRequest) (safety.Rejoin, error) {
	return ask[safety.Rejoin](ctx, c, request{name: "volume", input: r, timeout: checkTimeout, piped: true})
}

// Volume describes the claim of a member.
type Volume struct {
	nodevolume.Description
	Kept []nodevolume.Kept
}

// Volume returns the description of the claim. rootHash is the hash of root's password in a snapshot, or "".
func (c Client) Volume(ctx context.Context, rootHash string) (Volume, error) {
	r := VolumeRequest{Action: Describe, RootHash: rootHash}
	return ask[Volume](ctx, c, request{name: "volume", input: r, timeout: checkTimeout, piped: true})
}

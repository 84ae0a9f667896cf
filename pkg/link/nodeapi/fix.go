package nodeapi

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
)

// FixRequest names actions of the diagnosis.
type FixRequest struct {
	ClusterID string // hexadecimal; the node changes no members of another cluster
	Tasks     []nodefix.Task

	// Without these, the node previews all tasks.
	Apply   bool // carry out the only task
	Useless bool // record that the tasks were carried out, and have not helped
}

// FixAnswer is the answer to a FixRequest.
type FixAnswer struct {
	Previews []nodefix.Preview `json:"previews,omitempty"` // one for each task
	Kept     string            `json:"kept,omitempty"`     // directory with copies of the changed files
}

// Fix previews actions of the diagnosis, or carries one out.
func (c Client) Fix(ctx context.Context, r FixRequest) (FixAnswer, error) {
	return ask[FixAnswer](ctx, c, request{name: "fix", input: r, timeout: checkTimeout, repeat: replayIf(r.Apply)})
}

// StopEtcd stops a member that does not serve, and its kubelet if it is a static pod.
func (c Client) StopEtcd(ctx context.Context) error {
	return c.do(ctx, request{name: "stop-etcd", timeout: workTimeout, repeat: replay})
}

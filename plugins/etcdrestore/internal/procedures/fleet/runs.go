package fleet

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
)

// LastRestore returns the ID of the last restore on any node.
func (n *Nodes) LastRestore(ctx context.Context) (string, error) {
	lists, errs := nodeapi.All(ctx, n.All, nodeapi.Client.Runs)
	last := ""
	for _, list := range lists {
		for _, r := range list.Items {
			if r.Plan != nil && !r.IsA(noderejoin.Kind) {
				last = max(last, r.DecisionID) // an ID starts with its time
			}
		}
	}
	if last == "" {
		return "", errors.Join(append(errs, fmt.Errorf("%w: no node knows of a restore", journal.ErrNoRun))...)
	}
	return last, ctx.Err()
}

// LeftOut returns the old members that a completed restore has left out.
func (n *Nodes) LeftOut(ctx context.Context, run string) []string {
	for _, node := range n.All {
		if r := Ask(ctx, node, Timeout).Report; r != nil && r.Restored != nil && r.Restored.Decision == run {
			return r.Restored.LeftOut
		}
	}
	return nil
}

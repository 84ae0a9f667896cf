package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
)

// LastRestore returns the ID of the last restore on any node.
func (n *Nodes) LastRestore(ctx context.Context) (string, error) {
	lists, errs := nodeapi.All(ctx, n.All, nodeapi.Client.Runs)
	last := ""
	for _, list := range lists {
		for _, r := range list.Items {
			if r.RunPlan != nil && !r.IsA(noderejoin.Kind) {
				last = max(last, r.DecisionID) // an ID starts with its time
			}
		}
	}
	if last == "" {
		return "", n.NoRun(fmt.Errorf("%w: no node knows of a restore", journal.ErrNoRun), errs...)
	}
	return last, ctx.Err()
}

// History returns the restores that the nodes have recorded. It returns an error if a connected node does not answer.
func (f *Fleet) History(ctx context.Context) (nodeapi.History, error) {
	answers, errs := nodeapi.All(ctx, f.All, nodeapi.Client.Runs)
	var lists [][]nodeapi.Run
	for _, a := range answers {
		lists = append(lists, a.Items)
	}
	return nodeapi.NewHistory(lists...), errors.Join(errs...)
}

// NoRun returns the error if no node has reported a run. That is none, which is a journal.ErrNoRun, only if all nodes
// have answered: the others may have the run. answers are the errors of the nodes in All.
func (n *Nodes) NoRun(none error, answers ...error) error {
	unknown := slices.DeleteFunc(slices.Clone(answers), func(err error) bool { return err == nil || errors.Is(err, journal.ErrNoRun) })
	for _, f := range n.Failed {
		unknown = append(unknown, OnNode(f.Name, f.Err))
	}
	if err := Unasked(n); err != nil {
		unknown = append(unknown, err)
	}
	if len(unknown) == 0 {
		return none
	}
	return fmt.Errorf("no node has reported this run ID, but not all have answered: %w", errors.Join(unknown...))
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

package clusterrestore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// PruneOldData lists or removes the files that finished runs have kept. It is not an error if only some nodes know a run. If only
// some nodes fail, it returns the result of the other nodes, and an error.
func PruneOldData(ctx context.Context, f *fleet.Fleet, r nodeapi.PruneRequest) (*nodeapi.Pruned, error) {
	if r.Yes {
		if err := f.CheckStored(ctx); err != nil {
			return nil, err
		}
		if err := fleet.Unasked(f.Nodes); err != nil { // they may not have finished a run
			return nil, fmt.Errorf("nothing was removed: %w", err)
		}
	}

	if r.Yes && len(r.Runs) > 0 {
		if err := refuseUnfinishedElsewhere(ctx, f, r.Runs); err != nil {
			return nil, err
		}
	}

	nodes, err := withoutAbandoned(ctx, f)
	if err != nil {
		return nil, err
	}

	answers, errs := nodeapi.All(ctx, f.All, func(c nodeapi.Client, ctx context.Context) (nodeapi.Pruned, error) { return c.Prune(ctx, r) })

	all := &nodeapi.Pruned{DryRun: !r.Yes, Items: []nodeapi.PruneItem{}}
	pruning := change{effect: "removed files", command: hint.Plugin("prune")}
	var failed, unknown []error
	for i, n := range f.All {
		switch {
		case nodeapi.IsUnknownRun(errs[i]) && len(f.All) > 1 && len(r.Runs) > 0:
			unknown = append(unknown, errs[i])
		case errs[i] != nil:
			failed = append(failed, pruning.failure(f, n.Name(), r.Yes, errs[i]))
		default:
			all.Runs += answers[i].Runs
			for _, item := range answers[i].Items {
				item.Node = n.Name()
				all.Items = append(all.Items, item)
			}
		}
	}

	failed = append(failed, unreached(nodes)...)
	if !slices.Contains(errs, nil) {
		if err := errors.Join(failed...); err != nil { // a node that has failed may know the run
			return nil, err
		}
		return nil, errors.Join(unknown...)
	}
	if len(failed) > 0 && len(all.Items) == 0 { // it is not known that no old data is kept
		return nil, errors.Join(failed...)
	}
	return all, errors.Join(failed...)
}

// withoutAbandoned returns the nodes of f, except those that are off and no longer belong to the cluster. These must not
// start, so their files cannot be removed.
func withoutAbandoned(ctx context.Context, f *fleet.Fleet) (*fleet.Nodes, error) {
	if len(f.Failed) == 0 {
		return f.Nodes, nil
	}
	plane, err := f.Survey(ctx, fleet.SurveyRequest{OnlyShown: true})
	if err != nil {
		return nil, err
	}

	abandoned := plane.AbandonedHosts()
	for _, host := range abandoned {
		f.Say("%s is skipped: it is off, is not a member, and must not start with its old data", host)
	}
	rest := *f.Nodes
	rest.Failed = slices.DeleteFunc(slices.Clone(f.Failed), func(n fleet.Unreached) bool { return slices.Contains(abandoned, n.Name) })
	return &rest, nil
}

// unreached returns the errors of the nodes without a connection.
func unreached(nodes *fleet.Nodes) (errs []error) {
	for _, n := range nodes.Failed {
		errs = append(errs, fleet.OnNode(n.Name, n.Err))
	}
	if err := fleet.Unasked(nodes); err != nil {
		errs = append(errs, err)
	}
	return errs
}

// refuseUnfinishedElsewhere returns an error if one of the runs is not finished on all nodes. The other nodes would remove their
// old data, although a return to it needs a majority of them. It ignores nodes that do not answer, which may be lost.
func refuseUnfinishedElsewhere(ctx context.Context, f *fleet.Fleet, names []string) error {
	lists, errs := nodeapi.All(ctx, f.All, nodeapi.Client.Runs)
	if !slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, transport.ErrConnection) }) {
		return errors.Join(errs...) // the link is down, and may be back for the deletion
	}

	var ids []string
	for _, list := range lists {
		for _, name := range names {
			if r := nodeapi.FindRun(list.Items, name); r != nil && r.RunPlan != nil {
				ids = append(ids, r.DecisionID)
			}
		}
	}

	for i, list := range lists {
		for _, r := range list.Items {
			if !r.Finished() && r.RunPlan != nil && slices.Contains(ids, r.DecisionID) {
				return hint.New(fmt.Errorf("%w: %s on %s; nothing was removed", journal.ErrUnfinished, r.DecisionID, f.All[i].Name()),
					"finish it first: %s", hint.Plugin("resume", r.DecisionID).For(f))
			}
		}
	}
	return nil
}

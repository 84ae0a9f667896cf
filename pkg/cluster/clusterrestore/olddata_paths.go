package clusterrestore

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// FixPaths lists the changes that keep etcd from starting with old data. With yes, it makes them. If only some nodes
// fail, it returns the changes on the other nodes, and an error.
func FixPaths(ctx context.Context, f *fleet.Fleet, yes bool) (*nodeapi.FixedPaths, error) {
	if yes {
		if err := f.CheckStored(ctx); err != nil {
			return nil, err
		}
	}

	answers, errs := nodeapi.All(ctx, f.All, func(c nodeapi.Client, ctx context.Context) (nodeapi.FixedPaths, error) {
		return c.FixPaths(ctx, yes)
	})

	all := &nodeapi.FixedPaths{DryRun: !yes, Fixes: []nodeapi.PathFix{}}
	fixing := change{effect: "changed etcd's manifest, or moved old data aside", command: hint.Plugin("status")}
	var failed []error
	for i, n := range f.All {
		if errs[i] != nil {
			failed = append(failed, fixing.failure(f, n.Name(), yes, errs[i]))
			continue
		}
		for _, fix := range answers[i].Fixes {
			fix.Node = n.Name()
			all.Fixes = append(all.Fixes, fix)
		}
	}

	err := errors.Join(append(failed, unreached(f.Nodes)...)...)
	if err != nil && len(all.Fixes) == 0 { // it is not known that there is nothing to fix
		return nil, err
	}
	return all, err
}

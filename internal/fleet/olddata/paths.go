package olddata

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/fleet"
	"github.com/etcd-restore/etcd-restore/internal/nodeapi"
)

// FixPaths lists the changes that keep etcd from starting with old data. With yes, it makes them. If only some nodes
// fail, it returns the changes on the other nodes, and an error.
func FixPaths(ctx context.Context, nodes *fleet.Nodes, yes bool) (*nodeapi.FixedPaths, error) {
	answers, errs := nodeapi.All(ctx, nodes.All, func(c nodeapi.Client, ctx context.Context) (nodeapi.FixedPaths, error) { return c.FixPaths(ctx, yes) })
	all := &nodeapi.FixedPaths{DryRun: !yes, Fixes: []nodeapi.PathFix{}}
	var failed []error
	for i, n := range nodes.All {
		if errs[i] != nil {
			failed = append(failed, fmt.Errorf("%s: %w", n.Name(), errs[i]))
			continue
		}
		for _, fix := range answers[i].Fixes {
			fix.Node = n.Name()
			all.Fixes = append(all.Fixes, fix)
		}
	}
	err := errors.Join(append(failed, unreached(nodes)...)...)
	if err != nil && len(all.Fixes) == 0 { // it is not known that there is nothing to fix
		return nil, err
	}
	return all, err
}

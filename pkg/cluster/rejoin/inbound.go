package rejoin

import (
	"context"
	"fmt"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// checkInbound returns an error if a member that serves cannot connect to the peer port of the node that rejoins.
// That node cannot test this by itself. facts has the same order as f.All.
func checkInbound(ctx context.Context, f *fleet.Fleet, facts []proof.Facts, target transport.Node, plan *noderejoin.Plan) error {
	defer f.Waiting("the other members to connect to " + target.Name())()

	errs := make([]error, len(f.All))
	err := nodeapi.On(target).ListenAsPeer(ctx, func() {
		var all sync.WaitGroup
		for i, n := range f.All {
			if n != target && serves(facts[i]) && facts[i].Etcd.ClusterID == plan.ClusterID {
				all.Go(func() { errs[i] = nodeapi.On(n).ReachPeer(ctx, plan.PeerURLs) })
			}
		}
		all.Wait()
	})
	if err != nil {
		return err
	}

	for i, err := range errs {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case nodeapi.IsRefused(err):
			return err
		case err != nil:
			plan.Notes = append(plan.Notes, fmt.Sprintf("it is not known whether %s can connect to this node: %v", f.All[i].Name(), err))
		}
	}
	return nil
}

package rejoin

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// gather returns the facts of the nodes in f.All. It does not ask the node that rejoins if the survey has all that a plan needs
// from it, because that node would wait for an API server without etcd. The other nodes add the current member list and
// kubeadm's configuration, which no survey has.
func gather(ctx context.Context, f *fleet.Fleet, r Request) ([]proof.Facts, error) {
	host, own := surveyed(r)
	at := slices.IndexFunc(f.All, func(n transport.Node) bool { return n.Name() == host })
	if own == nil || at < 0 {
		return f.FactsForPlan(ctx, "")
	}
	others := fleet.Nodes{All: slices.Concat(f.All[:at], f.All[at+1:])}
	facts, err := others.FactsForPlan(ctx, "")
	if err != nil {
		return nil, err
	}
	return slices.Insert(facts, at, *own), nil
}

// surveyed returns the host and the facts of the node that rejoins, if the survey shows that its etcd is down, and that no run is
// unfinished. Otherwise the facts are nil.
func surveyed(r Request) (host string, facts *proof.Facts) {
	if r.Plane == nil || len(r.Plane.Runs) > 0 {
		return "", nil
	}
	n := r.Plane.Node(r.Node)
	if n == nil || n.Report == nil || n.Report.Health.Error == "" {
		return "", nil
	}
	return n.Host, &proof.Facts{Node: r.Node, Etcd: proof.Etcd{Error: n.Report.Health.Error}}
}

package nodefix

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefiles"
)

// planFiles returns the plan function for an action that changes files. If the node's etcd serves, the work ends when it still
// does, or does again. So members restart one at a time.
func planFiles(action func(context.Context, nodefiles.Node, string) (*nodefiles.Change, error)) func(context.Context, *Node, Task) (*Plan, error) {
	return func(ctx context.Context, n *Node, t Task) (*Plan, error) {
		change, err := action(ctx, nodefiles.Node{Facts: n.Facts, Host: n.Host, Peers: t.Peers}, t.Arg)
		if err != nil {
			return nil, hint.Default(err, "make the change yourself, then: %s", hint.Again())
		}

		p := &Plan{Does: change.Does, State: change.State, Since: change.Since, Lines: change.Lines, Loses: change.Loses, Do: change.Do}
		p.Weakens = change.Weakens
		if change.Restarts {
			p.Second = Restart
		}
		if change.Restarts && n.Report.Role.HasEtcd() && n.Report.Health.Serves && len(n.Report.Data.Members) > 1 {
			p.then(func(ctx context.Context) error { return await(ctx, n.checkServes) })
		}
		return p, nil
	}
}

func ifFlagOfEtcdPod(r *topology.Report, arg string) bool {
	return decision.FlagOf(arg).Component == nodesetup.EtcdComponent && r.Etcd.Runner().ByKubelet()
}

package noderejoin

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// takeOut disables all components. It asks etcd first, because the kubelet then stops it.
func (m *machine) takeOut(ctx context.Context) error {
	m.etcdWasDown = !m.EtcdServes(ctx)
	return m.TakeOut(ctx)
}

// halt stops all components and waits until they have stopped.
func (m *machine) halt(ctx context.Context) error {
	if m.etcdWasDown { // the plan does not record that a member of the same cluster serves
		m.KillStrandedAPIServer(ctx)
	}
	return m.Halt(ctx)
}

// prove checks that the old etcd is not running on this node (I6). The content of its data does not matter,
// because the data is replaced. Then it checks etcd's ports, which are free now, while the old member still exists.
func (m *machine) prove(ctx context.Context) error {
	if err := m.Prove(ctx, func(evidence.Source, error) error { return nil }); err != nil {
		return err
	}
	file, err := m.OldEtcd().Manifest()
	if err != nil {
		return err
	}
	members, err := m.listed(ctx)
	if err != nil {
		return err
	}
	e := node.EtcdOf(file)
	return checkPorts(ctx, &e, members.Own != nil)
}

// serveAgain undoes the stop phase. The old etcd may not get a leader again, because the other members may
// have removed it from the cluster.
func (m *machine) serveAgain(ctx context.Context) error {
	return m.ServeAgain(ctx, noderun.Return{Leaderless: func(context.Context) bool { return true }})
}

package rebuild

import (
	"cmp"
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// Result describes the control plane after a rebuild.
type Result struct {
	ClusterID string `json:"clusterID"`
	Nodes     []Node `json:"nodes"`
}

// Node is a machine of the new control plane.
type Node struct {
	Node   string `json:"node"`   // name in the transport
	Member string `json:"member"` // name in the cluster
	Run    string `json:"run"`
}

// Run does the remaining work. It starts the next machine as soon as the current one only waits for its pods.
func (p *Plan) Run(ctx context.Context) (result Result, err error) {
	for i, m := range p.machines {
		switch {
		case m.free != nil && i == 0:
			err = p.begin(ctx, m)
		case m.free != nil:
			err = p.add(ctx, m)
		case !m.run.Finished():
			err = p.resume(ctx, m)
		}
		if err != nil {
			return result, err
		}
	}

	for _, m := range p.machines {
		if err := p.finish(ctx, m); err != nil {
			return result, err
		}
		result.Nodes = append(result.Nodes, Node{Node: m.Name(), Member: m.run.Member, Run: m.run.Name})
		result.ClusterID = cmp.Or(result.ClusterID, m.run.ClusterID)
	}

	p.fleet.Sweep(ctx)
	return result, nil
}

// begin starts the cluster on the first machine.
func (p *Plan) begin(ctx context.Context, first *machine) (err error) {
	if p.first.PKI, err = fleet.SendSecret(ctx, first.Node, p.pki); err != nil {
		return err
	}
	return p.start(ctx, first, p.first.ID, p.first.Job)
}

// add lets a machine join as another control-plane node, with the files of the first one.
func (p *Plan) add(ctx context.Context, m *machine) error {
	over := p.fleet.Waiting("an API server to answer at the endpoint of the cluster")
	invitation, err := nodeapi.On(p.machines[0].Node).Invite(ctx)
	over()
	if err != nil {
		return hint.New(err, "%s; then continue: %s", cmp.Or(hint.Of(err), "check the API server"), p.again)
	}

	join := p.join
	join.ID = m.free.ID
	if join.Invitation, err = fleet.SendSecret(ctx, m.Node, invitation); err != nil {
		return err
	}
	return p.start(ctx, m, join.ID, join.Job)
}

// resume continues the run of a machine, or follows it if a process is working on it.
func (p *Plan) resume(ctx context.Context, m *machine) error {
	if m.run.Working {
		m.work = p.solo(m, m.run.DecisionID)
		return p.follow(ctx, m)
	}
	return p.start(ctx, m, m.run.DecisionID, nodeapi.Resume{Run: m.run.Name, Settings: settings.Defaults()}.Job)
}

// start starts a job on a machine, and follows it.
func (p *Plan) start(ctx context.Context, m *machine, id string, job func(name string) transport.Job) error {
	m.work = p.solo(m, id)
	if err := nodeapi.On(m.Node).Start(ctx, job(m.work.JobName())); err != nil {
		return err
	}
	return p.follow(ctx, m)
}

func (p *Plan) solo(m *machine, id string) *fleet.Solo {
	return &fleet.Solo{
		Fleet: p.fleet, Node: m.Node, Kind: noderebuild.Kind, ID: id, Again: p.again, Reconnect: fleet.RebuildReconnect, Until: noderebuild.LastStep,
	}
}

// follow shows the work of a machine until its step m.work.Until, or until the run has ended.
func (p *Plan) follow(ctx context.Context, m *machine) (err error) {
	p.fleet.Note("on " + m.Name() + ":")
	if m.run, err = m.work.Follow(ctx); err != nil {
		return err
	}
	if m.run == nil {
		return nil
	}
	return p.failure(m)
}

// finish waits for the end of the run.
func (p *Plan) finish(ctx context.Context, m *machine) error {
	if m.run != nil {
		return p.failure(m)
	}
	m.work.Until = ""
	return p.follow(ctx, m)
}

// failure returns why a machine is not part of the control plane, or nil.
func (p *Plan) failure(m *machine) error {
	return fleet.Failure(m.Node, m.run, p.again, "; or roll it back: "+hint.Plugin("rollback", m.run.Name).For(p.fleet))
}

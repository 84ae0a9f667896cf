// Package rebuild creates a lost control plane on new machines, or continues an interrupted rebuild. Each machine does
// its work by itself, see pkg/run/noderebuild.
package rebuild

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
)

// Request contains the choices of the user.
type Request struct {
	// Input contains the input for the first machine, with the paths of Snapshot and Config on this machine.
	Input nodeapi.Rebuild
	// Prepare makes sure that the snapshot exists, and returns the certificate authorities as a tar archive. It is only
	// called if no machine has started the cluster.
	Prepare func(ctx context.Context) (pki []byte, err error)
	Again   string // command that continues the rebuild
}

// Work is the remaining work of a rebuild.
type Work struct {
	Begin *noderebuild.Plan   `json:"begin,omitempty"` // plan for the first machine; nil if it has started the cluster
	Join  []*noderebuild.Plan `json:"join"`
	GoOn  []string            `json:"goOn"` // machines whose run was interrupted
}

// Unstarted returns the number of machines that have not started.
func (w Work) Unstarted() int {
	if w.Begin == nil {
		return len(w.Join)
	}
	return 1 + len(w.Join)
}

// Plan is a rebuild that has not changed the machines yet, except for copied files and pulled images.
type Plan struct {
	Work
	Sent bool // data of the cluster was copied to a machine

	fleet    *fleet.Fleet
	machines []*machine // the first one starts the cluster
	again    string
	first    nodeapi.Rebuild // with the paths on the first machine
	pki      []byte
	join     nodeapi.Join
}

// NewPlan inspects the machines, and lets the first one check the snapshot. It returns a plan with Sent even after an
// error.
func NewPlan(ctx context.Context, f *fleet.Fleet, r Request) (*Plan, error) {
	p := &Plan{
		Work: Work{Join: []*noderebuild.Plan{}, GoOn: []string{}}, fleet: f, again: r.Again,
		first: r.Input, join: nodeapi.Join{Ignore: r.Input.Ignore, Network: r.Input.Network},
	}
	for _, n := range f.Failed {
		return p, hint.New(fmt.Errorf("%w: %w", fleet.ErrNotConnected, fleet.OnNode(n.Name, n.Err)),
			"omit it, and let it join later")
	}

	machines, err := inspect(ctx, f, p.join)
	if err != nil {
		return p, err
	}

	first, others := leader(machines)
	p.machines = append([]*machine{first}, others...)
	for _, m := range p.machines {
		switch {
		case m.free != nil && m != first:
			p.Join = append(p.Join, m.free)
		case m.free != nil:
		case !m.isTaken():
			return p, m.why // it begins with the name of the machine
		case !m.run.Finished():
			p.GoOn = append(p.GoOn, m.Name())
		}
	}

	if first.free == nil {
		return p, nil
	}
	if p.pki, err = r.Prepare(ctx); err != nil {
		return p, err
	}
	return p, p.planFirst(ctx, first)
}

// planFirst copies the input to the first machine, and sets Begin.
func (p *Plan) planFirst(ctx context.Context, first *machine) (err error) {
	if p.first.Snapshot, err = p.send(ctx, first, p.first.Snapshot); err != nil {
		return err
	}
	if p.first.Config != "" {
		if p.first.Config, err = p.send(ctx, first, p.first.Config); err != nil {
			return err
		}
	}

	defer p.fleet.Waiting("kubeadm to check " + first.Name() + ", and to pull missing images")()
	begin, err := nodeapi.On(first.Node).PlanRebuild(ctx, p.first, p.pki)
	if err != nil {
		return err
	}

	if len(p.machines) > 1 && begin.Endpoint == "" {
		return hint.New(fmt.Errorf("%w: the cluster had only one API server, and no shared endpoint", noderebuild.ErrMachine),
			"give a name or address that can refer to all API servers: --endpoint HOST:PORT")
	}

	p.Begin = &begin
	p.first.ID = begin.ID
	return nil
}

// send copies a file to a machine, and returns its path there.
func (p *Plan) send(ctx context.Context, to *machine, path string) (string, error) {
	file, err := transport.OpenFile(ctx, path)
	if err != nil {
		return "", err
	}
	p.Sent = true
	return p.fleet.Send(ctx, to.Node, file)
}

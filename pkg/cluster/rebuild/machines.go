package rebuild

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
)

// machine is a machine for the new control plane.
type machine struct {
	transport.Node
	run  *nodeapi.Run      // its last rebuild
	free *noderebuild.Plan // plan for the machine; nil if it is not empty
	why  error             // why free is nil
	work *fleet.Solo       // follows its current run
}

// leads reports whether the other machines have to join this one: it serves the cluster, or will do so.
func (m *machine) leads() bool {
	return m.isTaken() && (m.run.State == string(journal.Complete) || m.run.Snapshot.Path != "")
}

// leader returns the machine that the other machines join: a machine that leads, or else the first machine.
func leader(machines []*machine) (first *machine, others []*machine) {
	at := max(0, slices.IndexFunc(machines, (*machine).leads))
	return machines[at], slices.Delete(slices.Clone(machines), at, at+1)
}

// isTaken reports whether an earlier rebuild has changed this machine.
func (m *machine) isTaken() bool {
	return m.free == nil && m.run != nil && m.run.State != string(journal.RolledBack)
}

// clockTime is the accepted difference between the clocks of the machines. A new certificate is valid
// from the time at which one of them creates it. Machines with a larger difference are refused.
const clockTime = 30 * time.Second

// inspect returns the state of the machines, and checks that they fit together.
func inspect(ctx context.Context, f *fleet.Fleet, join nodeapi.Join) (machines []*machine, err error) {
	defer f.Waiting("the machines to answer")()
	runs, errs := nodeapi.All(ctx, f.All, nodeapi.Client.Runs)
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}

	plans, errs := nodeapi.All(ctx, f.All, func(c nodeapi.Client, ctx context.Context) (noderebuild.Plan, error) { return c.PlanJoin(ctx, join) })
	for i, n := range f.All {
		m := &machine{Node: n, why: errs[i]}
		if m.why == nil {
			m.free = &plans[i]
		}
		if at := slices.IndexFunc(runs[i].Items, func(r nodeapi.Run) bool { return r.IsA(noderebuild.Kind) }); at >= 0 {
			m.run = &runs[i].Items[at]
		}

		for _, other := range machines {
			if err := other.fits(m); err != nil {
				return nil, err
			}
		}
		machines = append(machines, m)
	}
	return machines, nil
}

// fits returns an error if two empty machines cannot be in one control plane.
func (m *machine) fits(other *machine) error {
	a, b := m.free, other.free
	switch {
	case a == nil || b == nil:
	case a.Member == b.Member, a.Address == b.Address:
		return hint.New(fmt.Errorf("%w: %s and %s have the same name %s or the same address: %s, %s",
			noderebuild.ErrMachine, m.Name(), other.Name(), a.Member, a.Address, b.Address), "give each machine its own name: hostnamectl hostname NAME")
	case a.Version != b.Version:
		return hint.New(fmt.Errorf("%w: %s has kubeadm %s, and %s has %s", noderebuild.ErrMachine, m.Name(), a.Version, other.Name(), b.Version),
			"install the same version on all machines")
	case b.Created.Sub(a.Created).Abs() > clockTime:
		return hint.New(fmt.Errorf("%w: the clocks of %s and %s are %s apart", noderebuild.ErrMachine, m.Name(), other.Name(), b.Created.Sub(a.Created).Abs()),
			"synchronize the clocks: chronyc makestep")
	}
	return nil
}

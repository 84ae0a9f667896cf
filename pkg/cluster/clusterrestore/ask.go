package clusterrestore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// Nodes are the connections to the nodes, by the names of their members.
type Nodes map[string]transport.Node

// each calls do for all nodes at the same time, and returns the errors by name.
func each(names []string, do func(name string) error) map[string]error {
	failed := map[string]error{}
	for i, err := range task.Map(names, do) {
		if err != nil {
			failed[names[i]] = err
		}
	}
	return failed
}

// inOrder returns errors in the order of the nodes' names.
func inOrder(failed map[string]error) (errs []error) {
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		errs = append(errs, failed[name])
	}
	return errs
}

// question is what each node gets besides its plan.
type question struct {
	nodeapi.PlanRequest
	past *downgrade.Past
}

// Check lets each node create its part of the plan, or check that an existing part is still
// valid, and run the preflight checks. The results are added to the plan. Nothing is changed
// on the nodes. The error contains the errors of all nodes.
func (p *Plan) Check(ctx context.Context) error {
	if err := p.checkReached(); err != nil {
		return err
	}
	excerpt, past, err := p.Request.Source.excerpts(ctx, p.Decision.Downgrade != "")
	if err != nil {
		return err
	}

	q := question{nodeapi.PlanRequest{Excerpt: excerpt, Ignore: p.Request.Ignore, Mode: p.Request.Mode}, past}
	fresh := slices.DeleteFunc(p.Names(), func(name string) bool { return p.Nodes[name].Mode != "" })
	p.Checks = map[string]*preflight.Report{}
	failed := p.ask(ctx, p.Names(), q)

	if others := p.mustSwap(fresh); q.Mode == "" && len(others) > 0 {
		q.Mode = string(noderun.ModeSwap)
		for _, name := range others {
			delete(failed, name)
			p.Nodes[name] = noderun.Part{}
		}
		maps.Copy(failed, p.ask(ctx, others, q))
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	if err := newRefusal(failed); err != nil {
		return err
	}
	return p.settleVersions()
}

// mustSwap returns the nodes that must exchange their directories because another node has to.
// kubeadm's configuration contains one data directory for all nodes: if one node has to keep its
// path, all nodes have to.
func (p *Plan) mustSwap(fresh []string) (others []string) {
	pinned := false
	for _, name := range fresh {
		pinned = pinned || p.Nodes[name].Why != ""
		if p.Nodes[name].Mode == noderun.ModeManifest {
			others = append(others, name)
		}
	}
	if !pinned {
		return nil
	}
	return others
}

// ask lets nodes create or check their parts, and adds the results to the plan.
func (p *Plan) ask(ctx context.Context, names []string, q question) map[string]error {
	var mu sync.Mutex
	return each(names, func(name string) error {
		mu.Lock()
		plan := p.node(name)
		mu.Unlock()
		plan.Past = q.past
		text, err := plan.Encode()
		if err != nil {
			return err
		}

		request := q.PlanRequest
		request.Text = text
		if plan.Node.Mode != "" { // the part exists
			request.Mode = ""
		}
		found, err := nodeapi.On(p.Members[name]).Plan(ctx, request)

		mu.Lock()
		defer mu.Unlock()
		if found.Node.Member == name {
			p.Nodes[name] = found.Node
		}
		if found.Checks != nil {
			p.Checks[name] = found.Checks
		}
		if err == nil && found.Node.Member != name {
			err = fmt.Errorf("%w: %s is member %q", ErrNodes, name, found.Node.Member)
		}
		return err
	})
}

// checkReached checks that there is a connection to each node of the plan.
func (p *Plan) checkReached() error {
	for _, name := range p.Names() {
		if p.Members[name] == nil {
			return hint.New(fmt.Errorf("%w: cannot reach %s", ErrNodes, name), "make a new plan without it: --exclude-node %s", name)
		}
	}
	return nil
}

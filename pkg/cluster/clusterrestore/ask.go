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
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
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

// AskOptions configure how the nodes check a plan.
type AskOptions struct {
	Mode   string   // --data-dir-mode for new parts; "" is the mode with which an upgrade of kubeadm keeps the data directory
	Ignore []string // preflight checks whose errors become warnings
	// Excerpt is the part of the snapshot that the checks need, because the nodes do not have the
	// snapshot yet. nil skips the checks that need it.
	Excerpt *preflight.Excerpt
	// File is the open snapshot. Only a downgrade needs it; nil: it is opened at the path in the plan.
	File *snapshot.File
	// Remote is a snapshot on a node, instead of Excerpt and File.
	Remote *nodeapi.Remote

	past *downgrade.Past
}

// Ask lets each node create its part of the plan, or check that an existing part is still
// valid, and run the preflight checks. The results are added to the plan. Nothing is changed
// on the nodes. The error contains the errors of all nodes.
func (p *Plan) Ask(ctx context.Context, nodes Nodes, o AskOptions) error {
	if err := p.reaches(nodes); err != nil {
		return err
	}

	var err error
	if o.Remote != nil {
		o.Excerpt = o.Remote.Excerpt
		o.past = o.Remote.Past
	} else if o.past, err = p.readPast(ctx, o.File); err != nil {
		return err
	}

	fresh := slices.DeleteFunc(p.Names(), func(name string) bool { return p.Nodes[name].Mode != "" })
	p.Checks = map[string]*preflight.Report{}
	failed := p.ask(ctx, nodes, p.Names(), o)

	if others := p.mustSwap(fresh); o.Mode == "" && len(others) > 0 {
		o.Mode = string(noderun.ModeSwap)
		for _, name := range others {
			delete(failed, name)
			p.Nodes[name] = noderun.Part{}
		}
		maps.Copy(failed, p.ask(ctx, nodes, others, o))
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
func (p *Plan) ask(ctx context.Context, nodes Nodes, names []string, o AskOptions) map[string]error {
	var mu sync.Mutex
	return each(names, func(name string) error {
		mu.Lock()
		plan := p.node(name)
		mu.Unlock()
		plan.Past = o.past
		text, err := plan.Encode()
		if err != nil {
			return err
		}

		request := nodeapi.PlanRequest{Text: text, Excerpt: o.Excerpt, Ignore: o.Ignore}
		if plan.Node.Mode == "" {
			request.Mode = o.Mode
		}
		found, err := nodeapi.On(nodes[name]).Plan(ctx, request)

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

// reaches checks that there is a connection to each node of the plan.
func (p *Plan) reaches(nodes Nodes) error {
	for _, name := range p.Names() {
		if nodes[name] == nil {
			return hint.New(fmt.Errorf("%w: cannot reach %s", ErrNodes, name), "make a new plan without it: --exclude-node %s", name)
		}
	}
	return nil
}

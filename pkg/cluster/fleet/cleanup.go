package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
)

// Sweep removes the files that this command has copied to the nodes, except for the program, which the next command
// needs. The work of the command is done, so errors are only warnings.
func (f *Fleet) Sweep(ctx context.Context) {
	if f.Set != nil { // the files of a work pod end with it
		return
	}
	defer f.Waiting("the nodes to remove the copied files")()
	f.Release()
	_, errs := nodeapi.All(ctx, f.All, func(c nodeapi.Client, ctx context.Context) (agent.Swept, error) { return sweepWhenFree(ctx, c) })
	f.warnUnswept(errs)
}

// SweepWithProgram is Sweep, but also removes the program. If the files are in use on any node, it removes nothing.
func (f *Fleet) SweepWithProgram(ctx context.Context) {
	f.Release()
	errs := f.checkUnused(ctx)
	if !slices.ContainsFunc(errs, nodeapi.IsRefused) {
		_, errs = nodeapi.All(ctx, f.All, nodeapi.Client.Sweep)
	}
	f.warnUnswept(errs)
}

func (f *Fleet) warnUnswept(errs []error) {
	for i, err := range errs {
		if err != nil {
			f.Say("warning: the files that were copied to %s could not be removed: %v", f.All[i].Name(), err)
		}
	}
}

// sweepInterval is the time between two attempts of sweepWhenFree.
const sweepInterval = 200 * time.Millisecond

// sweepWhenFree repeats the removal while a finished job is still ending.
func sweepWhenFree(ctx context.Context, c nodeapi.Client) (agent.Swept, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for {
		swept, err := c.SweepExceptProgram(ctx)
		if !nodeapi.IsRefused(err) {
			return swept, err
		}
		if !task.Wait(ctx, sweepInterval) {
			return swept, err
		}
	}
}

// Cleanup lists the leftovers that were removed.
type Cleanup struct {
	HelperPods []helperpod.Swept `json:"helperPods"`
	Nodes      []NodeCleanup     `json:"nodes"`
}

// NodeCleanup lists the leftovers that were removed from a node.
type NodeCleanup struct {
	Node  string   `json:"node"`
	Jobs  []string `json:"jobs"`  // jobs whose static pods were removed
	Files []string `json:"files"` // removed files and directories
	Error string   `json:"error,omitempty"`

	err error
}

// Clean removes the leftovers of a workstation that has crashed. If they are in use on any node, it removes nothing.
// After another error on one node, it continues with the other nodes. removePods may be nil.
func (n *Nodes) Clean(ctx context.Context, removePods func() ([]helperpod.Swept, error)) (Cleanup, error) {
	c := Cleanup{HelperPods: []helperpod.Swept{}, Nodes: []NodeCleanup{}}
	n.Release()
	checked := n.checkUnused(ctx)

	var errs []error
	if slices.ContainsFunc(checked, nodeapi.IsRefused) {
		for i, node := range n.All {
			c.Nodes = append(c.Nodes, NodeCleanup{Node: node.Name(), Error: "nothing was removed, because another node is in use", err: checked[i]})
		}
	} else {
		c.Nodes = n.removeLeftovers(ctx)
		inUse := slices.ContainsFunc(c.Nodes, func(n NodeCleanup) bool { return nodeapi.IsRefused(n.err) })
		if removePods != nil && !inUse && slices.Contains(checked, nil) { // a workstation is connected to all nodes, so one answer is enough
			swept, err := removePods()
			c.HelperPods = append(c.HelperPods, swept...)
			errs = append(errs, err)
		}
	}

	for _, node := range n.Failed {
		c.Nodes = append(c.Nodes, NodeCleanup{Node: node.Name, err: node.Err})
	}

	for i := range c.Nodes {
		node := &c.Nodes[i]
		node.Jobs = notation.ListField(node.Jobs)
		node.Files = notation.ListField(node.Files)
		if node.err != nil {
			node.Error = notation.ErrorField(node.err)
			errs = append(errs, node.err)
		}
	}
	return c, errors.Join(append(errs, Unasked(n))...)
}

// Unused ends the protection of this command, as Release does. It reports whether all nodes confirm that no run and no
// other workstation uses them.
func Unused(ctx context.Context, n *Nodes) bool {
	n.Release()
	return errors.Join(n.checkUnused(ctx)...) == nil
}

// HelperPods returns the number of nodes that are reached through a helper pod.
func HelperPods(n *Nodes) (count int) {
	for _, node := range n.All {
		if _, is := node.(*helperpod.Node); is {
			count++
		}
	}
	return count
}

// checkTries is how often a node is asked whether it is in use, with checkInterval in between. A command or a job that
// has just ended keeps its lock for a moment.
const (
	checkTries    = 4
	checkInterval = 500 * time.Millisecond
)

// checkUnused returns for each node why its files cannot be removed, or nil.
func (n *Nodes) checkUnused(ctx context.Context) []error {
	_, errs := nodeapi.All(ctx, n.All, func(c nodeapi.Client, ctx context.Context) (struct{}, error) {
		for try := 1; ; try++ {
			if err := c.CheckSweep(ctx); !nodeapi.IsRefused(err) || try == checkTries {
				return struct{}{}, err
			}
			time.Sleep(checkInterval)
		}
	})
	return errs
}

// removeLeftovers removes the static pods of finished jobs, and then the files.
func (n *Nodes) removeLeftovers(ctx context.Context) []NodeCleanup {
	all, errs := nodeapi.All(ctx, n.All, func(c nodeapi.Client, ctx context.Context) (NodeCleanup, error) {
		agents, err := c.SweepAgents(ctx)
		if err != nil {
			return NodeCleanup{}, err
		}
		files, err := c.Sweep(ctx)
		return NodeCleanup{Jobs: agents.Jobs, Files: files.Removed}, err
	})
	for i := range all {
		all[i].Node = n.All[i].Name()
		all[i].err = errs[i]
	}
	return all
}

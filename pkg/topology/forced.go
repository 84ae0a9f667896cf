package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/rules"
	"github.com/etcd-restore/etcd-restore/internal/base/runner"
)

const removeForce = "Remove --force-new-cluster from the etcd configuration"

// forced returns a problem if etcd has the flag --force-new-cluster.
func (r *Report) forced() []problem {
	if !r.Etcd.ForceNewCluster {
		return nil
	}
	return []problem{{message: "its " + rules.ErrForced.Error(), remedy: removeForce, steps: r.unforce(""), sentence: true, restarts: true}}
}

// unforce returns the steps that remove the flag on a node.
func (r *Report) unforce(node string) []Step {
	note := Step{Do: DoNote, Arg: "remove --force-new-cluster from " + r.settings() + ", and then"}
	switch by := r.Etcd.Runner(); {
	case by.ByController():
		return []Step{note, {Do: DoStatus}}
	case by.HasManifest():
		return []Step{{DoOn, node, r.openManifest()}, note, {Do: DoStatus}}
	default:
		return []Step{{DoOn, node, by.Command(runner.Show)}, note, {Do: DoStatus}}
	}
}

// settings names the place of etcd's flags.
func (r *Report) settings() string {
	switch by := r.Etcd.Runner(); {
	case by.ByController():
		return "the StatefulSet"
	case by.HasManifest():
		return r.manifestPath()
	default:
		return by.Name() + " or the file that it reads"
	}
}

// forcedNodes returns the nodes that have the flag, and are not left out.
func (c *ControlPlane) forcedNodes() []*Node {
	nodes := c.reporting(func(r *Report) bool { return r.Etcd.ForceNewCluster })
	return slices.DeleteFunc(nodes, func(n *Node) bool { return n.Excluded })
}

// CheckNotForced returns an error if a node has --force-new-cluster. Its next start would split a cluster of several members.
func (c *ControlPlane) CheckNotForced() error {
	nodes := c.forcedNodes()
	if len(nodes) == 0 {
		return nil
	}
	return rules.Forced(english.List(names(nodes)), nodes[0].Report.settings())
}

// unforceFirst replaces the steps of the verdict by the removal of the flag, because almost all steps start an etcd or add a
// member. The only node of a cluster has no member to lose, and a run has checked the flag at its beginning.
func (c *ControlPlane) unforceFirst() {
	v := &c.Verdict
	nodes := c.forcedNodes()
	if len(nodes) == 0 || len(c.Nodes) == 1 || v.State == StateUnfinished {
		return
	}
	v.Message += fmt.Sprintf(" On %s, %v: fix that first.", english.List(names(nodes)), rules.ErrForced)
	v.Steps = nodes[0].Report.unforce(nodes[0].Name) // one node at a time, because the change restarts its etcd
}

package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

const removeForce = "Remove --force-new-cluster from the etcd configuration"

// forced returns a problem if etcd has the flag --force-new-cluster.
func (r *Report) forced() []problem {
	if !r.Etcd.ForceNewCluster {
		return nil
	}
	p := problem{message: "its " + safety.ErrForced.Error(), remedy: removeForce, steps: r.unforce(), sentence: true}
	if r.canUnforce() {
		p.steps = []step{withoutForce()}
	}
	return []problem{p}
}

// withoutForce returns the step that removes the flag.
func withoutForce() step {
	return do(decision.SetFlag{Component: nodesetup.EtcdComponent, Name: "force-new-cluster"})
}

// canUnforce reports whether recover removes the flag. The kubelet then restarts etcd, and systemd does not.
func (r *Report) canUnforce() bool {
	by := r.Etcd.Runner()
	inFile := r.Etcd.Error == "" && r.Etcd.FlagsError == ""
	return inFile && (by.BySystemd() || by.HasManifest() && r.CheckStart() == nil)
}

// unforce returns the steps that remove the flag on a node.
func (r *Report) unforce() []step {
	steps := []step{task("remove --force-new-cluster from " + r.settings() + ", and then"), lookAgain()}
	if r.Etcd.Runner().ByController() {
		return steps
	}
	return append(commands(r.etcdProgram().show()), steps...)
}

// settings names the place of etcd's flags.
func (r *Report) settings() string {
	by := r.Etcd.Runner()
	switch {
	case by.ByController():
		return "the StatefulSet"
	case by.HasManifest():
		return hint.Path(r.etcdProgram().settings())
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
	return safety.Forced(list(nodes), nodes[0].Report.settings())
}

// unforceFirst replaces the steps of a decision by the removal of the flag, because almost all steps start an etcd or add a
// member. The only node of a cluster has no member to lose, but a start with the flag can discard its last writes. A run has
// checked the flag at its beginning.
func (c *ControlPlane) unforceFirst(d decision.Decision) decision.Decision {
	nodes := c.forcedNodes()
	if len(nodes) == 0 || d.State == StateUnfinished {
		return d
	}

	first := nodes[0] // one node at a time, because the change restarts its etcd
	startsForced := d.Procedure() == nil && d.Has(func(s step) bool { return first.Report.startsForced(s.Do) })
	if len(c.Nodes) == 1 && !startsForced {
		return d
	}

	d.Steps = forNode(first.Name, first.Report.unforce()...).Steps
	if first.Report.canUnforce() && !c.IsOutsider(first) {
		d.Steps = forNode(first.Name, withoutForce()).Steps
	}
	rest := slices.DeleteFunc(slices.Clone(d.Reasons), func(text string) bool { return strings.Contains(text, "--force-new-cluster") })
	d.Reasons = append([]string{fmt.Sprintf("On %s, %v: fix that first.", list(nodes), safety.ErrForced)}, rest...)
	return d
}

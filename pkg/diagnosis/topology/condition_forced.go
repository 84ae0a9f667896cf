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
		p.steps = byRecover()
		p.actions = []decision.Action{{Kind: decision.SetFlag, Arg: withoutForce()}}
	}
	return []problem{p}
}

// withoutForce returns the argument of the action that removes the flag.
func withoutForce() string {
	return decision.Flag{Component: nodesetup.EtcdComponent, Name: "force-new-cluster"}.Arg()
}

// canUnforce reports whether recover removes the flag. The kubelet then restarts etcd, and systemd does not.
func (r *Report) canUnforce() bool {
	by := r.Etcd.Runner()
	inFile := r.Etcd.Error == "" && r.Etcd.FlagsError == ""
	return inFile && (by.BySystemd() || by.HasManifest() && r.CheckStart() == nil)
}

// unforce returns the steps that remove the flag on a node.
func (r *Report) unforce() []Step {
	steps := []Step{{Do: DoNote, Arg: "remove --force-new-cluster from " + r.settings() + ", and then"}, {Do: DoStatus}}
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

// unforceFirst replaces the actions of a decision by the removal of the flag, because almost all actions start an etcd or add a
// member. The only node of a cluster has no member to lose, but a start with the flag can discard its last writes. A run has
// checked the flag at its beginning.
func (c *ControlPlane) unforceFirst(d decision.Decision) decision.Decision {
	nodes := c.forcedNodes()
	startsForced := d.Goal == decision.ByHand && d.Has(decision.Starts()...) && !d.Has(decision.SetFlag, decision.ChangeAddress)
	if len(nodes) == 0 || len(c.Nodes) == 1 && !startsForced || d.State == StateUnfinished {
		return d
	}

	first := nodes[0] // one node at a time, because the change restarts its etcd
	d.Goal = decision.ByHand
	d.Actions = byHand(first.Name, first.Report.unforce()...).Actions
	if first.Report.canUnforce() && !c.IsOutsider(first) {
		d.Actions = []decision.Action{{Kind: decision.SetFlag, Node: first.Name, Arg: withoutForce()}}
	}
	rest := slices.DeleteFunc(slices.Clone(d.Reasons), func(text string) bool { return strings.Contains(text, "--force-new-cluster") })
	d.Reasons = append([]string{fmt.Sprintf("On %s, %v: fix that first.", list(nodes), safety.ErrForced)}, rest...)
	return d
}

package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// preparePlan replaces a plan that would be refused by the actions that come first.
func (c *ControlPlane) preparePlan(d decision.Decision) decision.Decision {
	at := slices.IndexFunc(d.Actions, func(a decision.Action) bool { return a.Is(decision.Plan) })
	if at < 0 {
		return d
	}
	if len(c.unasked()) > 0 {
		return c.askBeforePlan(d, at)
	}

	first := c.planOrPrepare(d.Actions[at], d.State)
	d.Actions = slices.Concat(d.Actions[:at], first.Actions, d.Actions[at+1:])
	d.Say(first.Reasons...)
	if !first.Only(decision.Plan) {
		d.Goal = decision.ByHand
	}
	return d
}

// askBeforePlan drops the plan at an index, because some nodes have to be asked first.
func (c *ControlPlane) askBeforePlan(d decision.Decision, at int) decision.Decision {
	d.Actions = slices.Delete(d.Actions, at, at+1)
	for n := len(d.Actions); n > 0 && d.Actions[n-1].Is(decision.Note, decision.LastResort); n-- { // it has introduced the plan
		d.Actions = d.Actions[:n-1]
	}

	if !d.Has(decision.Login, decision.Ask) {
		d.Append(c.findOut(c.unasked()))
	}
	d.Goal = decision.ByHand
	return d
}

// planOrPrepare returns the advice to plan a restore, or the advice that has to precede that in a state.
func (c *ControlPlane) planOrPrepare(plan decision.Action, state string) advice {
	if serving := c.servingOutside(); len(serving) > 0 {
		return powerOffFirst(serving)
	}

	a, possible := c.equip()
	if !possible {
		a.Note("these machines were reset: rebuild the cluster, as in the runbook: " + hint.Help("control-plane-lost").String())
		return a
	}

	left := c.mayContinue()
	if len(left) == 0 {
		a.Actions = append(a.Actions, plan)
		return a
	}

	a.Then(decision.LeaveOut)
	if state != StateUnknown && len(existing(c.hiddenNodes(true))) < c.Verdict.Quorum { // otherwise the decision names the condition
		a.Sayf("A restore without %s needs your confirmation that the old data will never run there again.", notation.List(left))
	}
	return a
}

// powerOffFirst returns the advice for nodes whose API servers would keep serving next to a restored cluster. It has a note
// instead of a command, because they may be the last ones that serve.
func powerOffFirst(serving []*Node) (a advice) {
	for _, n := range serving {
		if n.Report.Etcd.Error != "" { // it will need the manifest to rejoin
			a.Append(n.findManifest())
		}
	}
	a.Note("to restore, power off " + list(serving) + ", then")
	a.Then(decision.Status) // a node that is off may have another name in the command plan
	a.Sayf("For a restore, %s must be powered off, because the restore does not stop the API server there.", list(serving))
	return a
}

// BeforePlan returns the kind of step that has to precede DoPlan, or "". It is DoStatus while nodes that may be running
// can still be asked or have to be powered off, and DoLeaveOut if the user has to say which members are gone permanently.
func (c *ControlPlane) BeforePlan() Do {
	switch {
	case len(c.unasked()) > 0, len(c.servingOutside()) > 0:
		return DoStatus
	case len(c.mayContinue()) > 0:
		return DoLeaveOut
	}
	return ""
}

// ToLeaveOut returns the nodes that would block a restore, and those that the user has excluded. destroyed has
// the members of Choice.Destroyed: only the user can decide that a member will never run with its data again.
func (c *ControlPlane) ToLeaveOut() (excluded, destroyed []string) {
	for _, n := range c.Nodes {
		blocks := slices.ContainsFunc(c.Findings, func(f Finding) bool {
			return f.Node == n.Name && f.Blocks && slices.Contains([]Kind{NodeUnreachable, NodeWithout, MemberWithout, ClusterOther}, f.Kind)
		})
		if n.Excluded || blocks {
			excluded = append(excluded, n.Name)
		}
		if n.destroyed {
			destroyed = append(destroyed, n.oldMember().Name)
		}
	}
	return excluded, destroyed
}

// servingOutside returns the nodes that a restore leaves out, and whose API server may run (I7).
func (c *ControlPlane) servingOutside() (nodes []*Node) {
	excluded, _ := c.ToLeaveOut()
	for _, name := range excluded {
		if n := c.Node(name); n.mayServeClients() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// mayContinue returns the voters that a restore leaves out, if the old cluster could continue with them (I6).
// Like plan, it tries the list of members of every node.
func (c *ControlPlane) mayContinue() []string {
	if hidden := existing(c.hiddenNodes(c.knowsMembers())); len(hidden) >= c.Verdict.Quorum {
		return names(hidden)
	}
	if c.inPods() {
		return nil // a restore of a StatefulSet leaves no pod out
	}

	excluded, gone := c.ToLeaveOut()
	planned := c.newMembers(excluded)
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Report == nil || n.destroyed {
			continue
		}
		if n.Report.solitary() && c.restoresTogether(n) { // the restore stops its only member, whatever the list calls it
			continue
		}

		if left := oldQuorum(n.Report.OldMembers(), planned, gone); len(left) > 0 {
			return slices.Sorted(slices.Values(left))
		}
	}
	return nil
}

// knowsMembers reports whether the data of a node shows who the members are. Otherwise, each hidden node may be one.
func (c *ControlPlane) knowsMembers() bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil && len(n.Report.OldMembers()) > 0 })
}

// oldQuorum returns the old voters that are neither planned nor gone, if they could form a quorum.
func oldQuorum(old, planned []Member, gone []string) (left []string) {
	var voters, restored int
	for _, m := range old {
		if m.Learner {
			continue
		}
		voters++
		switch {
		case slices.ContainsFunc(planned, m.isAt):
			restored++
		case !slices.Contains(gone, m.name()):
			left = append(left, m.name())
		}
	}

	if len(left)+safety.MayGoBack(restored, len(planned)) < safety.Majority(voters) {
		return nil
	}
	return left
}

// equip returns the advice after which every node in a restore has a manifest of etcd. Nodes on which
// kubeadm reset was run cannot be restored: possible is false if there are no other nodes.
func (c *ControlPlane) equip() (a advice, possible bool) {
	excluded, _ := c.ToLeaveOut()
	var reset, able int
	for i := range c.Nodes {
		n := &c.Nodes[i]
		switch {
		case n.Excluded || n.Report == nil:
		case n.Report.cleared():
			reset++
		default:
			able++
			if n.Report.Etcd.Error != "" && !slices.Contains(excluded, n.Name) {
				a.Append(n.findManifest())
			}
		}
	}
	return a, able > 0 || reset == 0
}

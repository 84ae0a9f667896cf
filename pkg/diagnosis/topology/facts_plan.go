package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
)

// This file has the facts about the nodes that a restore leaves out.

// NeedsMoreThanPlan reports whether a step has to precede the plan of a restore: nodes that may be running can still be asked or
// have to be powered off, or the user has to say which members are gone permanently.
func (c *ControlPlane) NeedsMoreThanPlan() bool {
	return len(c.unasked())+len(c.servingOutside())+len(c.mayContinue()) > 0
}

// StillToExclude returns the nodes that block a restore, and that the user has not excluded.
func (c *ControlPlane) StillToExclude() []string {
	nodes, _ := c.ToLeaveOut()
	return slices.DeleteFunc(nodes, func(name string) bool { return c.Node(name).Excluded })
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

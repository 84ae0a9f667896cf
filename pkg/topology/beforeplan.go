package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/rules"
)

// preparePlan sets the steps of the verdict. It replaces a DoPlan that would be refused by the steps that come first.
func (c *ControlPlane) preparePlan(steps []Step) {
	v := &c.Verdict
	v.Steps = nil
	dropped := false
	for _, s := range steps {
		switch {
		case s.Do != DoPlan:
			v.Steps = append(v.Steps, s)
		case len(c.unasked()) > 0:
			dropped = true
		default:
			c.planOrPrepare(s)
		}
	}
	if !dropped {
		return
	}
	for n := len(v.Steps); n > 0 && v.Steps[n-1].Do == DoNote; n-- { // the note has introduced the plan
		v.Steps = v.Steps[:n-1]
	}
	if !slices.ContainsFunc(v.Steps, func(s Step) bool { return s.Do == DoLogin || s.Do == DoAsk }) {
		v.Message += c.findOut(c.unasked())
	}
}

// planOrPrepare adds plan, a step of the kind DoPlan, or the steps that have to precede it.
func (c *ControlPlane) planOrPrepare(plan Step) {
	v := &c.Verdict
	if serving := c.servingOutside(); len(serving) > 0 {
		c.powerOffFirst(serving)
		return
	}
	if !c.equip() {
		c.step(DoNote, "", "these machines were reset: rebuild the cluster, as in docs/runbooks/control-plane-lost.md")
		return
	}
	left := c.mayContinue()
	if len(left) == 0 {
		v.Steps = append(v.Steps, plan)
		return
	}
	c.step(DoLeaveOut, "", "")
	if v.State != StateUnknown { // that verdict names the condition
		v.Message += fmt.Sprintf(" A restore without %s needs your confirmation that the old data will never run there again.", english.List(left))
	}
}

// powerOffFirst adds the steps for nodes whose API servers would keep serving next to a restored cluster. It adds a note
// instead of a command, because they may be the last ones that serve.
func (c *ControlPlane) powerOffFirst(serving []*Node) {
	for _, n := range serving {
		if n.Report.Etcd.Error != "" { // it will need the manifest to rejoin
			c.seekManifest(n)
		}
	}
	c.step(DoNote, "", "to restore, power off "+english.List(names(serving))+", then")
	c.step(DoStatus, "", "") // a node that is off may have another name in the command plan
	c.Verdict.Message += fmt.Sprintf(" For a restore, %s must be powered off, because the restore does not stop the API server there.", english.List(names(serving)))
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
	var planned []Member
	for _, n := range c.Nodes {
		if n.Member != nil && !slices.Contains(excluded, n.Name) {
			planned = append(planned, *n.Member)
		}
	}
	for _, n := range c.Nodes {
		if n.Report == nil || n.destroyed {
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
	if len(left)+rules.MayGoBack(restored, len(planned)) < rules.Majority(voters) {
		return nil
	}
	return left
}

// equip adds the steps after which every node in a restore has a manifest of etcd. Nodes on which
// kubeadm reset was run cannot be restored: equip returns false if there are no other nodes.
func (c *ControlPlane) equip() bool {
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
				c.seekManifest(n)
			}
		}
	}
	return able > 0 || reset == 0
}

package topology

import (
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
)

// This file has the guards that need all reports. guards_node.go has those that a node applies again before it acts.

// guard sets the refusals in the decision and the findings.
func (c *ControlPlane) guard() {
	c.decided.Steps = c.Guarded(c.decided.Steps)
	for i := range c.Findings {
		c.Findings[i].steps = c.Guarded(c.Findings[i].steps)
	}
}

// Guarded returns a copy of some steps, in which those that must not be taken have a refusal.
func (c *ControlPlane) Guarded(steps []decision.Step) []decision.Step {
	return decision.Map(steps, func(s step) step {
		switch err := c.checkStep(s); {
		case errors.Is(err, errSeeVerdict):
			s.Refusal = &decision.Refusal{}
		case err != nil:
			s.Refusal = &decision.Refusal{Because: err.Error(), Instead: hint.Of(err)}
		}
		return s
	})
}

// errSeeVerdict refuses a step for a reason that the verdict or another step has already.
var errSeeVerdict = errors.New("the verdict has the reason")

// checkStep returns why a step must not be taken. The steps below it have their refusals already.
func (c *ControlPlane) checkStep(s step) error {
	n := c.Node(s.On)
	onlyCopies := decision.Is[decision.Save](s) || decision.Is[decision.KeepCopy](s) || decision.Is[decision.Salvage](s)
	if n != nil && n.Report.ran(layout.Unknown) && !onlyCopies {
		return hint.New(errors.New("it is not known what runs its control plane (found: "+n.Report.Layout.Sign+")"), "find that out")
	}

	if s.IsFix() {
		return c.checkFix(s)
	}
	if rejoin, is := s.Do.(decision.Rejoin); is && rejoin.StartsKubelet && n.Asserted() {
		return errLeftOut()
	}
	if slices.ContainsFunc(decision.All(s.Otherwise), func(below step) bool { return below.Refusal != nil }) {
		return errSeeVerdict // recover would do the same
	}
	return nil
}

func errLeftOut() error {
	return hint.New(errors.New("you have excluded that node, or asserted that it is destroyed"), "omit that flag to let it take part")
}

// checkFix returns why a node must not carry out a fix.
func (c *ControlPlane) checkFix(s step) error {
	n := c.Performer(s)
	switch {
	case n == nil, c.inPods():
		return errSeeVerdict
	case n.Report == nil:
		return hint.New(errors.New("it has no connection to that machine"), "reach it with --ssh, or do that yourself")
	case n.Report.Etcd.Runner().ByController():
		return errSeeVerdict
	case n.Excluded || n.Asserted():
		return errLeftOut()
	}
	if err := n.Report.CheckFix(s.Do); err != nil {
		return err
	}

	if decision.Is[decision.RemoveMember](s) {
		if member := c.Node(s.On); !member.Asserted() || !slices.Contains(c.Removable(), member) {
			return errSeeVerdict
		}
		return nil
	}
	return c.checkMember(n, s.Do)
}

// checkMember returns why a fix does not fit the state of the node's member.
func (c *ControlPlane) checkMember(n *Node, fix decision.Action) error {
	switch reach := fix.Traits().Etcd; {
	case reach == decision.StopsEtcd:
		return nil
	case reach == decision.RepointsEtcd: // the node checks the right directory
	case n.Report.beforeRestore():
		return hint.New(errors.New("etcd would use the data from before a restore"), "correct its data directory")
	case !n.Report.MayStartEtcd(fix):
	case n.State == NoData, n.State == Damaged:
		return hint.New(errors.New("etcd would start without intact data"), putDataBack)
	case n.State == Stopped && reach != decision.EditsEtcd && !c.quorumIsPossible():
		return hint.New(errors.New("too few members answer for a quorum"), "bring more of them back first")
	}

	if c.IsOutsider(n) {
		return hint.New(errors.New("its etcd is not a member of the current cluster"), "let it rejoin when that cluster serves")
	}
	return nil
}

// quorumIsPossible reports whether a member serves, or the members with usable data are a quorum. Otherwise a start ends no
// outage, and a node that does not answer may know of a later restore.
func (c *ControlPlane) quorumIsPossible() bool {
	usable := slices.DeleteFunc(c.keptIn(Stopped, NoLeader, Hanging, NoAnswer), (*Node).Asserted)
	return c.Verdict.Serving > 0 || len(usable) >= c.Verdict.Quorum
}

// Performer returns the node that carries out a fix, or nil.
func (c *ControlPlane) Performer(s decision.Step) *Node {
	if s.Do.Traits().By != decision.OtherMember {
		return c.Node(s.On)
	}

	for _, n := range c.keptIn(Serving) {
		if n.Name != s.On && !n.Asserted() && !c.decided.HasOn(n.Name, decision.Is[decision.RemoveMember]) {
			return n
		}
	}
	return nil
}

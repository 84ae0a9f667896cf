package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
)

// ahead returns the voters that have applied entries which their leader has not committed. That happens if a majority has gone
// back, for example to old copies of its disks. etcd does not notice it, and the hashes agree until the next write.
func (c *ControlPlane) ahead() []*Node {
	if c.committed == 0 {
		return nil
	}
	return slices.DeleteFunc(c.votersIn(Serving, NoLeader, Hanging, Stopped), func(n *Node) bool {
		return n.Excluded || n.Report.Data.ConsistentIndex <= c.committed
	})
}

// replaceAhead returns the advice for these voters.
func (c *ControlPlane) replaceAhead() advice {
	ahead := c.ahead()
	best := newest(ahead)
	a := advice{Divergent: true}
	a.Sayf("The leader is missing writes from %s: a majority of the members has reverted to older data.", list(ahead))

	if best.State == Serving { // rejoin refuses such a member
		a.Append(c.restoreFrom(best))
		a.Sayf("Save the data of %s, and restore it. To give up these writes instead, remove the member, and let it rejoin.", best.Name)
		return a
	}

	a.Append(c.stopBeforeSaving(best))
	if !c.wentBackOnPurpose(best) {
		a.Append(c.saveOrGiveUp(best, ahead))
		return a
	}

	a.Append(saveFirst(best), c.completeQuorum(ahead, (*Report).start), c.rejoin(ahead...))
	a.Say(restoreOrRejoin)
	return a
}

// stopBeforeSaving returns the advice that stops a hanging etcd. It locks its data, and the leader may overwrite that.
func (c *ControlPlane) stopBeforeSaving(n *Node) (a advice) {
	if n.State == Hanging && !c.inPods() {
		return n.stopByHand()
	}
	return a
}

// restoreFrom returns the advice to restore the data of a node. Only the user can choose that, because other members serve.
func (c *ControlPlane) restoreFrom(n *Node) (a advice) {
	a.On(decision.Save{}, n.Name)
	a.Append(c.plan("", StateDegraded, a))
	return a
}

const restoreOrRejoin = "Then restore that snapshot, or give up these writes with rejoin."

// wentBackOnPurpose reports whether the serving members were restored from a snapshot, and another member was not.
func (c *ControlPlane) wentBackOnPurpose(n *Node) bool {
	return !n.Report.followsRestore() && slices.ContainsFunc(c.votersIn(Serving), func(s *Node) bool { return s.Report.followsRestore() })
}

// followsRestore reports whether the node's database has begun with a snapshot.
func (r *Report) followsRestore() bool {
	return datacopy.Point{Revision: r.Data.Revision, Index: r.Data.ConsistentIndex}.FollowsRestore()
}

// saveOrGiveUp returns the advice for nodes that have the only copy of some writes. best has the most writes.
func (c *ControlPlane) saveOrGiveUp(best *Node, all []*Node) advice {
	a := c.restoreFrom(best)
	a.Sayf("Save the data of %s first.", best.Name)

	giveUp := c.completeQuorum(all, (*Report).startByHand)
	giveUp.Append(c.giveUp(all...))
	a.OnlyIf("only to give up the writes of "+list(all)+" instead", giveUp)
	a.Say(restoreOrRejoin)
	return a
}

// completeQuorum returns the advice that gives the other members the quorum which a rejoin of these nodes needs.
func (c *ControlPlane) completeQuorum(rejoining []*Node, start func(*Report) []step) (a advice) {
	if c.Verdict.Serving >= c.Verdict.Quorum {
		return a
	}

	for _, n := range c.keptIn(Stopped) {
		if !slices.Contains(rejoining, n) && !n.Report.cleared() {
			a.Append(forNode(n.Name, start(n.Report)...))
			a.Sayf("Start etcd on %s.", n.Name)
		}
	}
	a.Append(c.findOut(slices.DeleteFunc(c.hiddenNodes(true), c.servesElsewhere)))
	return a
}

// catchUpEntries is how far a member can be behind before etcd sends it a snapshot. During that transfer, it accepts no entry.
const catchUpEntries = 5000

// refusesLeader reports whether a hanging member knows the leader's term, but accepts none of its entries. It was ahead, and the
// leader has since committed other entries at the same indexes.
func (c *ControlPlane) refusesLeader(n *Node) bool {
	if n.State != Hanging || n.Report.Data.EmptyTerm == 0 {
		return false
	}
	d := &n.Report.Data
	return slices.ContainsFunc(c.votersIn(Serving), func(other *Node) bool {
		h := other.Report.Health
		return h.Term == d.EmptyTerm && h.RaftIndex < d.ConsistentIndex+catchUpEntries
	})
}

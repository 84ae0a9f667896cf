package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/effect"
	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/db/history"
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

// replaceAhead adds the steps for these voters, and describes them.
func (c *ControlPlane) replaceAhead() string {
	ahead := c.ahead()
	best := newest(ahead)
	text := ", but the leader is missing writes from " + english.List(names(ahead)) + ": a majority of the members has reverted to older data."
	if best.State == Serving { // rejoin refuses such a member
		c.step(DoSave, best.Name, "")
		c.step(DoPlan, "", "")
		return text + " Save the data of " + best.Name + ", and restore it. To give up these writes instead, remove the member, and let it rejoin."
	}
	if best.State == Hanging && !c.inPods() { // it locks its data, and the leader will overwrite that
		c.step(DoOn, best.Name, best.Report.stopEtcd())
	}
	if !c.wentBackOnPurpose(best) {
		return text + c.saveOrGiveUp(best, ahead)
	}
	text += c.saveFirst(best) + c.completeQuorum(ahead)
	for _, n := range ahead {
		c.rejoin(n)
	}
	return text + restoreOrRejoin
}

const restoreOrRejoin = " Then restore that snapshot, or give up these writes with rejoin."

// wentBackOnPurpose reports whether the serving members were restored from a snapshot, and another member was not.
func (c *ControlPlane) wentBackOnPurpose(n *Node) bool {
	return !n.Report.followsRestore() && slices.ContainsFunc(c.votersIn(Serving), func(s *Node) bool { return s.Report.followsRestore() })
}

// followsRestore reports whether the node's database has begun with a snapshot.
func (r *Report) followsRestore() bool {
	return history.Point{Revision: r.Data.Revision, Index: r.Data.ConsistentIndex}.FollowsRestore()
}

// saveOrGiveUp adds the steps for nodes that have the only copy of some writes, and describes them. best has the most writes.
func (c *ControlPlane) saveOrGiveUp(best *Node, all []*Node) string {
	c.step(DoSave, best.Name, "")
	c.step(DoPlan, "", "")
	c.step(DoNote, "", "only to give up the writes of "+english.List(names(all))+" instead")
	text := " Save the data of " + best.Name + " first." + c.completeQuorum(all)
	for _, n := range all {
		c.rejoin(n)
		c.withEffect(effect.GivesUp, Step{Do: DoRejoin, Node: n.Name})
	}
	return text + restoreOrRejoin
}

// completeQuorum adds the steps that give the other members the quorum which a rejoin of these nodes needs, and describes them.
func (c *ControlPlane) completeQuorum(rejoining []*Node) (text string) {
	if c.Verdict.Serving >= c.Verdict.Quorum {
		return ""
	}
	for _, n := range c.votersIn(Stopped) {
		if !slices.Contains(rejoining, n) && !n.Report.cleared() {
			c.start(n)
			text += " Start etcd on " + n.Name + "."
		}
	}
	return text + c.findOut(slices.DeleteFunc(c.hiddenNodes(true), c.servesElsewhere))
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

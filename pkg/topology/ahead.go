package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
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
	text := ", but the leader lacks writes of " + english.List(names(ahead)) + ": a majority has gone back to older data."
	if best.State == Serving { // rejoin refuses such a member
		c.step(DoSave, best.Name, "")
		c.step(DoPlan, "", "")
		return text + " Save the data of " + best.Name + ", and restore it. To give up these writes instead, remove the member, and let it rejoin."
	}
	text += c.saveFirst(best)
	for _, n := range ahead {
		c.rejoin(n)
	}
	return text + " Then restore that snapshot, or give up these writes with rejoin."
}

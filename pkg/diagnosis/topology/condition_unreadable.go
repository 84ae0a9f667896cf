package topology

import (
	"cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// inspect returns the advice that shows why the data of these nodes cannot be read.
func inspect(nodes []*Node) (a advice) {
	for _, n := range nodes {
		a.On(decision.Shell{Command: "ls -la " + hint.Path(n.Report.Data.Path)}, n.Name)
	}
	return a
}

// unreadable applies if the operating system denies access to the data of a node, and the
// advice depends on that data. It does if there is no quorum, if several clusters serve, or if the list
// of members is not from the last restore.
func (c *ControlPlane) unreadable() *decision.Decision {
	closed := c.closed()
	decidable := c.quorate() && c.knowsLast() && len(c.sides()) < 2
	if len(closed) == 0 || decidable {
		return nil
	}

	a := inspect(closed)
	a.Add(lookAgain())
	d := closed[0].Report.Data
	a.Sayf("The data of %s cannot be read, and the advice depends on it: %s. Find out why, and check the status again.", list(closed), cmp.Or(d.Error, d.DatabaseError))
	if !c.inPods() && len(c.Nodes) > 1 {
		a.Sayf("If it cannot be fixed, leave the node out: --exclude-node %s.", hint.Path(closed[0].Name))
	}
	return a.In(StateUnknown)
}

// closed returns the nodes whose data cannot be read because the operating system denies access.
func (c *ControlPlane) closed() []*Node {
	return c.where(func(n *Node) bool { return n.Report != nil && n.Report.Data.Unread && n.Report.Root && !n.Excluded })
}

// knowsLast reports whether the list of members is from the last restore. It returns true if no restore
// is known.
func (c *ControlPlane) knowsLast() bool {
	last := c.lastRestored()
	return last == nil || last.ClusterID == c.ClusterID
}

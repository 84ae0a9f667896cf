package topology

import (
	"cmp"
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// inspect adds the steps that show why the data of these nodes cannot be read.
func (c *ControlPlane) inspect(nodes []*Node) {
	for _, n := range nodes {
		c.step(DoOn, n.Name, "ls -la "+hint.Path(n.Report.Data.Path))
	}
}

// unreadable sets the verdict if the operating system denies access to the data of a node, and the
// advice depends on that data. It does if there is no quorum, if several clusters serve, or if the list
// of members is not from the last restore.
func (c *ControlPlane) unreadable() bool {
	closed := c.closed()
	decidable := func() bool { return c.quorate() && c.knowsLast() && len(c.sides()) < 2 }
	if len(closed) == 0 || decidable() {
		return false
	}
	d := closed[0].Report.Data
	c.Verdict.State = StateUnknown
	c.Verdict.Message = fmt.Sprintf("The data of %s cannot be read, and the advice depends on it: %s. Find out why, and check the status again.",
		english.List(names(closed)), cmp.Or(d.Error, d.DatabaseError))
	if !c.inPods() && len(c.Nodes) > 1 {
		c.Verdict.Message += " If it cannot be fixed, leave the node out: --exclude-node " + hint.Path(closed[0].Name) + "."
	}
	c.inspect(closed)
	c.step(DoStatus, "", "")
	return true
}

// closed returns the nodes whose data cannot be read because the operating system denies access.
func (c *ControlPlane) closed() (nodes []*Node) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Report != nil && n.Report.Data.Unread && n.Report.Root && !n.Excluded {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// knowsLast reports whether the list of members is from the last restore. It returns true if no restore
// is known.
func (c *ControlPlane) knowsLast() bool {
	last := c.lastRestored()
	return last == nil || last.ClusterID == c.ClusterID
}

// newDisks returns a warning about starting etcd on an empty disk. As long as another member answers,
// the new etcd takes over the vote of the old one, without the writes that it had acknowledged.
func newDisks(away []*Node) string {
	if len(away) == 0 {
		return ""
	}
	return ". Do not start etcd there on new disks: that would silently lose writes"
}

package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/runner"
)

// An etcd that starts with a copy of another member's data has that member's ID. It publishes its own name and client URLs for
// that ID, and they stay in the member list until the real member starts again.

// takenName is such an entry of the member list. Both fields are names in the flags of etcd.
type takenName struct{ member, by string }

// correctNames returns a list without the names that copies have published, and records them.
func (c *ControlPlane) correctNames(list []Member) []Member {
	for i, m := range list {
		owner := slices.IndexFunc(c.Nodes, func(n Node) bool { return byURL(&n, m) && !byName(&n, m) })
		copied := slices.ContainsFunc(c.Nodes, func(n Node) bool { return byName(&n, m) && !byURL(&n, m) })
		twice := slices.ContainsFunc(list, func(other Member) bool { return other.ID != m.ID && other.Name == m.Name })
		if owner >= 0 && copied && twice {
			list[i].Name = c.Nodes[owner].Report.Etcd.Name
			c.taken = append(c.taken, takenName{member: list[i].Name, by: m.Name})
		}
	}
	return list
}

// nameTaken is the verdict if a copy has published its name for a member that serves. No rejoin accepts that list.
func (c *ControlPlane) nameTaken() bool {
	if !c.quorate() || c.inPods() {
		return false
	}
	for _, t := range c.taken {
		member, by := c.Node(t.member), c.Node(t.by)
		if member == nil || by == nil || !member.State.up() {
			continue
		}
		c.Verdict.State = StateDegraded
		c.Verdict.Message = fmt.Sprintf("%s has started with a copy of the data of %s, and has replaced its name in the member list. "+
			"Restart etcd on %[2]s while that copy is stopped. The cluster may pause for some seconds.", by.Name, member.Name)
		if by.State == Foreign {
			c.step(DoOn, by.Name, by.Report.stopEtcd())
		}
		c.step(DoOn, member.Name, cmp.Or(member.Report.Etcd.Runner().Command(runner.Restart), member.Report.restartContainers("etcd")))
		c.step(DoStatus, "", "")
		return true
	}
	return false
}

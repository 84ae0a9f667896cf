package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/runner"
)

// An etcd that starts with a copy of another member's data has that member's ID. It publishes its own name and client URLs for
// that ID, and they stay in the member list until the real member starts again.

// takenName is such an entry of the member list.
type takenName struct {
	id string // of the member
	by string // name that the copy has published
}

// correctNames returns a list without the names that copies have published, and records them.
func (c *ControlPlane) correctNames(list []Member) []Member {
	for i, m := range list {
		owner := slices.IndexFunc(c.Nodes, func(n Node) bool { return byURL(&n, m) && !byName(&n, m) })
		copied := slices.ContainsFunc(c.Nodes, func(n Node) bool {
			return byName(&n, m) && !byURL(&n, m) && (owner >= 0 || n.Report.hasHadDataOf(m.ID))
		})
		twice := slices.ContainsFunc(list, func(other Member) bool { return other.ID != m.ID && other.Name == m.Name })
		if !copied || !twice || len(m.PeerURLs) == 0 {
			continue
		}
		c.taken = append(c.taken, takenName{id: m.ID, by: m.Name})
		list[i].Name = hostOf(m.PeerURLs[0])
		if owner >= 0 {
			list[i].Name = c.Nodes[owner].Report.Etcd.Name
		}
	}
	return list
}

// hasHadDataOf reports whether any data directory of the node belongs to a member.
func (r *Report) hasHadDataOf(id string) bool {
	return r.Data.MemberID == id || slices.ContainsFunc(r.Data.Others, func(f Found) bool { return f.MemberID == id })
}

// nameTaken is the verdict if a copy has published its name in a cluster that serves. No rejoin accepts that list.
func (c *ControlPlane) nameTaken() bool {
	if len(c.taken) == 0 || !c.quorate() || c.inPods() {
		return false
	}
	by := c.Node(c.taken[0].by)
	at := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Member != nil && n.Member.ID == c.taken[0].id })
	if at < 0 || by == nil { // the user has named other members
		return false
	}
	member := &c.Nodes[at]
	v := &c.Verdict
	v.State = StateDegraded
	v.Message = fmt.Sprintf("%s has started with a copy of the data of %s, and has replaced its name in the member list.", by.Name, member.Name)
	if by.State == Foreign {
		c.step(DoOn, by.Name, by.Report.stopEtcd())
	}
	switch {
	case c.hidden(member):
		v.Message += c.findOut([]*Node{member})
		return true
	case member.State.up():
		v.Message += " Restart etcd on " + member.Name + " while that copy is stopped. The cluster may pause for some seconds."
		c.step(DoOn, member.Name, cmp.Or(member.Report.Etcd.Runner().Command(runner.Restart), member.Report.restartContainers("etcd")))
	case member.State == Stopped && !member.Report.rejected() && !member.Report.wentBack():
		v.Message += " Start " + member.Name + " while that copy is stopped."
		c.start(member)
	default:
		v.Message += " Remove that member, so that both nodes can rejoin."
		c.step(DoRemove, member.Name, member.Member.ID)
	}
	c.step(DoStatus, "", "")
	return true
}

package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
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
		list[i].Name = notation.HostOf(m.PeerURLs[0])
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

// nameTaken applies if a copy has published its name in a cluster that serves. No rejoin accepts that list.
func (c *ControlPlane) nameTaken() *decision.Decision {
	if len(c.taken) == 0 || !c.quorate() || c.inPods() {
		return nil
	}

	by := c.Node(c.taken[0].by)
	at := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Member != nil && n.Member.ID == c.taken[0].id })
	if at < 0 || by == nil { // the user has named other members
		return nil
	}
	member := &c.Nodes[at]

	var a advice
	a.Sayf("%s has started with a copy of the data of %s, and has replaced its name in the member list.", by.Name, member.Name)
	running := only([]*Node{by}, func(n *Node) bool { return n.State == Foreign })

	r := member.Report
	switch {
	case c.hidden(member):
		a.Append(c.findOut([]*Node{member}))
		return stopBefore(running, a).In(StateDegraded)
	case member.State.up():
		a.On(decision.Restart{Component: nodesetup.EtcdComponent}, member.Name)
		a.Sayf("Restart etcd on %s while that copy is stopped. The cluster may pause for some seconds.", member.Name)
	case member.State == Stopped && !r.rejected() && !r.wentBack():
		a.Append(start(member))
		a.Sayf("Start %s while that copy is stopped.", member.Name)
	default:
		a.Append(removeMembers(member))
		a.Say("Remove that member, so that both nodes can rejoin.")
	}
	a.Then(decision.Wait{})
	return stopBefore(running, a).In(StateDegraded)
}

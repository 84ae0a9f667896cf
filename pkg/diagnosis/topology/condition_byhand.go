package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// This file is about the data that a restore by hand or --force-new-cluster leaves on some nodes. Both can keep the IDs of
// the old cluster, or give several nodes the same IDs.

// solitary reports whether the data lists no other member, so that etcd serves it without any other node.
func (r *Report) solitary() bool { return len(r.Data.Members) == 1 }

// sharesCluster reports whether two nodes can be members of one cluster, according to their data.
func (r *Report) sharesCluster(other *Report) bool {
	if r.Data.ClusterID != other.Data.ClusterID || r.Data.MemberID == other.Data.MemberID {
		return false
	}
	joining := r.Health.Learner || other.Health.Learner // the other report may be from just before that
	havePeers := !r.solitary() && !other.solitary()
	return joining || havePeers
}

// isCloneOf reports whether another machine has the same peer URL in its flags. A rejoin cannot separate them.
func (r *Report) isCloneOf(other *Report) bool {
	return schema.SharesURL(r.Etcd.PeerURLs, other.Etcd.PeerURLs)
}

// standsApart reports whether a node would serve its data alone, next to the current cluster.
func (c *ControlPlane) standsApart(r *Report) bool {
	switch {
	case len(r.OldMembers()) != 1, r == c.witness:
		return false
	case c.witness == nil:
		return c.superseded(r)
	}
	return !r.sharesCluster(c.witness) && !r.isCloneOf(c.witness)
}

// justRestored reports whether the data has never had a leader since a restore. It then has only the writes of its snapshot.
func (r *Report) justRestored() bool {
	return !r.Health.Serves && datacopy.Unstarted(r.Data.ConsistentIndex, len(r.Data.Members))
}

// isInTheWay reports whether a node runs an etcd that has to stop before the quorum comes back. It is a refounded cluster, or it
// has the ID of a member that has its own data.
func (c *ControlPlane) isInTheWay(n *Node) bool {
	if c.quorate() || n.State != Foreign || !n.Report.Data.InUse || c.inPods() {
		return false
	}
	d := &n.Report.Data
	isOriginal := func(member *Node) bool { return member.Member.ID == d.MemberID && d.ClusterID == c.ClusterID }
	return c.refounded(n.Report) || slices.ContainsFunc(c.votersIn(Stopped, NoLeader, Hanging), isOriginal)
}

// clearTheWay puts the actions first that stop these etcds, and move their data aside.
func (c *ControlPlane) clearTheWay(d decision.Decision) decision.Decision {
	if d.State == StateUnfinished {
		return d
	}
	for _, n := range c.where(c.isInTheWay) {
		a := n.moveAside()
		a.AppendNew(d.Advice)
		a.Sayf("First stop etcd on %s, which runs without its own data.", n.Name)
		d.Advice = a
	}
	return d
}

// unaskedPeers returns the members in the flags of the nodes that were asked, if a restore has just made each a cluster of its
// own, and the flags name more. Those members may serve.
func (c *ControlPlane) unaskedPeers() (members []Member) {
	asked := slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return n.Host == "" || n.silent })
	for _, n := range asked {
		if !n.justRestoredAlone() {
			return nil
		}
		members = addMissing(members, n.Report.membersInFlags())
	}
	if len(members) <= len(asked) || c.inPods() {
		return nil
	}
	return members
}

func (n *Node) justRestoredAlone() bool {
	return n.Report != nil && n.Report.solitary() && n.Report.justRestored()
}

// conditionForStart returns the condition for starting a member, if a restore has just made each known node a cluster of its own.
// Their flags do not name the members that have joined later. Otherwise it returns "".
func (c *ControlPlane) conditionForStart() string {
	knowsPast := slices.ContainsFunc(c.Nodes, func(n Node) bool { return !n.justRestoredAlone() || n.restored() != nil })
	startsAnyway := len(c.reporting((*Report).beginning)) >= len(c.Nodes)
	if knowsPast || startsAnyway || c.inPods() {
		return ""
	}
	return "only if there were no members apart from " + notation.List(c.names()) + "; otherwise add their hosts with --ssh"
}

// onlyInFlags returns the former peers of solitary members that were not asked, if such a member is to stay. It may have its old
// ID, and vote for them.
func (c *ControlPlane) onlyInFlags() (missing []*Node) {
	if c.witness == nil || !c.witness.solitary() || c.Kubernetes != nil || c.inPods() {
		return nil
	}
	var all []Member
	for _, n := range c.reporting((*Report).solitary) {
		all = addMissing(all, n.Report.membersInFlags())
	}
	for _, m := range all {
		if !slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.isAt(m) }) {
			missing = append(missing, &Node{Name: m.Name, Member: &m, State: NotAsked})
		}
	}
	return missing
}

// restoredClause describes data that was restored by hand and has not served yet. It returns "" for other data.
func (n *Node) restoredClause() string {
	r := n.Report
	if !r.justRestored() || n.restored() != nil {
		return ""
	}
	text := fmt.Sprintf("%s only has a snapshot at revision %d", n.Name, r.Revision())
	for _, f := range r.Directories() {
		if !f.Replaced && f.Revision > r.Revision() {
			text += fmt.Sprintf(", but %s there has revision %d", f.Path, f.Revision)
		}
	}
	return text
}

// superseded reports whether a node has begun again, with a snapshot or with nothing, and another node may have later writes.
func (c *ControlPlane) superseded(r *Report) bool {
	switch {
	case r.blank(), c.inPods():
		return false
	case !r.justRestored():
		return c.refounded(r)
	case len(c.unaskedPeers()) > 0:
		return true
	}
	newer := c.reporting(func(other *Report) bool {
		return !other.justRestored() && (other.Revision() >= r.Data.Revision || other.onlyDatabaseDamaged())
	})
	return len(newer) > 0
}

// mayHaveQuorum reports whether enough members in a node's own list may be running with the data of its cluster.
func (c *ControlPlane) mayHaveQuorum(r *Report) bool {
	voters := slices.DeleteFunc(slices.Clone(r.Data.Members), func(m Member) bool { return m.Learner })
	absent := 0
	for _, m := range voters {
		absent += oneIf(slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.isAt(m) && c.cannotVoteWith(&n, r) }))
	}
	return len(voters) == 0 || len(voters)-absent >= safety.Majority(len(voters))
}

// isAt reports whether a member of any list belongs on this node.
func (n *Node) isAt(m Member) bool { return byURL(n, m) || byHost(n, m) }

// cannotVoteWith reports whether a node is taken not to run in the cluster of a report.
func (c *ControlPlane) cannotVoteWith(n *Node, r *Report) bool {
	if n.Report == nil || c.hidden(n) {
		staysOff := n.State == Unreached && c.servesWithoutHidden() // the advice powers them on one at a time
		return n.destroyed || staysOff
	}
	d := &n.Report.Data
	otherCluster := d.ClusterID != "" && n.Report != r && !r.sharesCluster(n.Report)
	stopped := !d.InUse && !d.Unread
	return otherCluster || stopped
}

// servesWithoutHidden reports whether a cluster serves, and has none of the machines that do not answer as a member.
func (c *ControlPlane) servesWithoutHidden() bool {
	return c.quorate() && len(c.hiddenNodes(true)) == 0
}

// solitaryInTheWay returns the nodes that stand apart, and whose data has to move before a restore. Such a node can keep its
// data if the restore replaces all clusters, unless its kubelet has to be started for that: it would start a second cluster (I6).
func (c *ControlPlane) solitaryInTheWay() []*Node {
	return slices.DeleteFunc(c.reporting(c.standsApart), func(n *Node) bool {
		needsKubelet := n.Report.Etcd.Runner().ByKubelet() && !n.Report.Kubelet.Running
		isRestored := c.restoresTogether(n) && !needsKubelet
		return c.inPods() || isRestored
	})
}

// moveAllAside returns the advice that leaves nodes without data. A person has to do that unless the restore is certain.
func moveAllAside(nodes []*Node, isCertain bool) (a advice) {
	for _, n := range nodes {
		if isCertain {
			a.Append(n.moveAside())
			continue
		}
		a.Append(forNode(n.Name, task("on "+n.Name+", stop etcd, keep it from starting, and move the data out of "+n.Report.Data.Path+", then")))
	}
	a.Add(lookAgain())
	return a
}

// moveAside returns the advice that leaves a node without data.
func (n *Node) moveAside() (a advice) {
	if n.Report.Data.InUse || n.Report.lastError() != "" { // it may be crash-looping
		a.On(decision.StopEtcd{}, n.Name)
	}
	a.On(decision.MoveAside{}, n.Name)
	return a
}

// unpublished returns the only member if it has to publish its real peer URL before another one can join. etcdutl stores
// http://localhost:2380 by default.
func (c *ControlPlane) unpublished() []*Node {
	if !c.storesNames() { // the database would not show the new URL, so rejoin asks the member
		return nil
	}
	return only(c.votersIn(Serving), func(n *Node) bool {
		return n.Report.solitary() && !slices.Equal(n.Report.Data.Members[0].PeerURLs, n.Member.PeerURLs)
	})
}

// publishPeerURL returns the advice that gives the only member its real peer URL.
func (c *ControlPlane) publishPeerURL() (a advice) {
	if c.inPods() {
		return c.publishByHand()
	}
	a.On(decision.PublishPeerURL{}, names(c.unpublished())...)
	return a
}

// publishByHand is publishPeerURL for a person.
func (c *ControlPlane) publishByHand() (a advice) {
	for _, n := range c.unpublished() {
		args := "member update " + hint.Path(n.Member.ID) + " --peer-urls " + hint.Path(strings.Join(n.Member.PeerURLs, ","))
		a.On(decision.Etcdctl{Args: args}, n.Name)
		a.Add(lookAgain())
	}
	return a
}

package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// removedByQuorum reports whether the serving node's quorum has removed the member with this node's intact data, and both have
// followed one log until then. Raft then guarantees that the quorum has all acknowledged writes of the node. serving may be nil.
func (r *Remedy) removedByQuorum(n, serving *topology.Node) bool {
	if serving == nil || n.State == topology.Damaged || n.Report.Health.Serves {
		return false
	}

	own := &n.Report.Data
	quorum := &serving.Report.Data
	if own.ClusterID != quorum.ClusterID || !slices.Contains(quorum.Removed, own.MemberID) {
		return false
	}

	// --force-new-cluster on the node removes members that the quorum still has.
	removedOthers := slices.ContainsFunc(own.Removed, func(id string) bool { return !slices.Contains(quorum.Removed, id) })
	if removedOthers || outruns(n.Report, serving.Report) {
		return false
	}

	// --force-new-cluster on the other side also removes the node. It leaves only one of the former members, and the node
	// never receives that removal.
	peers := r.formerPeers(own)
	receivedRemoval := slices.Contains(own.Removed, own.MemberID)
	if len(peers) < 2 && !receivedRemoval {
		return false
	}

	// A restore by hand can give a peer its old ID with new data.
	return !slices.ContainsFunc(peers, func(peer *topology.Node) bool { return beganAfter(peer, own) })
}

// outruns reports whether a member has a later term or a later committed entry than a serving member.
func outruns(member, serving *topology.Report) bool {
	committed := max(member.Data.ConsistentIndex, member.Health.RaftIndex)
	term := member.Health.Term
	if log := member.Data.Log; log != nil {
		committed = max(committed, log.Commit)
		term = log.LastTerm
	}

	return term > serving.Health.Term || committed > max(serving.Health.RaftIndex, serving.Data.ConsistentIndex)
}

// formerPeers returns the current members that the data of a removed member lists with the same ID.
func (r *Remedy) formerPeers(removed *topology.Data) (peers []*topology.Node) {
	for i := range r.Plane.Nodes {
		n := &r.Plane.Nodes[i]
		if n.Member != nil && slices.ContainsFunc(removed.Members, func(m topology.Member) bool { return m.ID == n.Member.ID }) {
			peers = append(peers, n)
		}
	}

	return peers
}

// beganAfter reports whether the data of a node is known to have been created after the last write to other data.
func beganAfter(n *topology.Node, other *topology.Data) bool {
	if n.Report == nil || n.Report.Data.Began == nil || other.Written == nil {
		return false
	}

	return n.Report.Data.Began.After(*other.Written)
}

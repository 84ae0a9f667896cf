package topology

import (
	"cmp"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// firstRevision is the revision of an etcd that has never stored a key.
const firstRevision = 1

// blank reports whether an etcd does not serve, and has only the files that it creates when it finds no data. It may
// be running, and wait for the other members.
func (r *Report) blank() bool {
	d := &r.Data
	intact := d.DatabaseError == "" || d.ConsistentIndex == 0 // etcd creates its database before its log
	runsAlone := d.InUse && r.solitary()                      // the only member does not wait, even if it could not be asked
	serves := r.Health.Serves || runsAlone
	inspected := d.Error == "" && !d.Unread
	hasOldLog := d.Remains != nil && d.Log != nil && d.Log.LastTerm > 1 // only the database was deleted
	unwritten := r.Revision() == firstRevision && !hasOldLog
	return !serves && inspected && intact && unwritten
}

// StartedEmpty reports whether etcd has found no data, and has created a database from its flags. Its IDs and its
// member list then say nothing about the cluster that had the data.
func (r *Report) StartedEmpty() bool { return r.blank() || r.anew() }

// startedAlone reports whether etcd has taken its member list from flags that name no other member. It does so without its data,
// and also without its WAL.
func (r *Report) startedAlone() bool {
	d := &r.Data
	endsEarly := d.Log != nil && d.Log.LastIndex < d.ConsistentIndex
	newLog := d.ShortLog || endsEarly
	return r.solitary() && (r.StartedEmpty() || newLog)
}

// OldMembers returns the members that the node's data shows for the cluster. The flags of kubeadm's first member name no
// other member, so it is not known to be alone if it has started empty.
func (r *Report) OldMembers() []Member {
	if r.startedAlone() || r.aloneWithoutKeys() || r.foundedWithoutKeys() {
		return nil
	}
	return r.Data.Members
}

// foundedWithoutKeys reports whether a first member has started empty. The user may have added members since then.
func (r *Report) foundedWithoutKeys() bool { return r.blank() && len(r.membersInFlags()) == 1 }

// membersInFlags returns the members in --initial-cluster, if that is set and valid.
func (r *Report) membersInFlags() []Member {
	members, _ := parseMembers(r.Etcd.InitialCluster)
	return members
}

// MayLackMembers reports whether the member list of a snapshot may be more recent than the node's own list: it includes this
// node, whose etcd has not reached the snapshot's revision, or has started empty.
func (r *Report) MayLackMembers(inSnapshot []schema.Member, revision int64) bool {
	listed := slices.ContainsFunc(inSnapshot, func(m schema.Member) bool { return schema.SharesURL(m.PeerURLs, r.Etcd.PeerURLs) })
	return listed && (r.StartedEmpty() || r.Revision() < revision)
}

// lostData reports whether a node is blank, and will not get the data from the other members. A leader remembers how much of
// the log each member had, so a member that has lost its log crashes instead of catching up.
func (c *ControlPlane) lostData(n *Node) bool {
	if !n.Report.blank() {
		return false
	}
	var served int64
	for _, other := range c.Nodes {
		if r := other.Report; r != nil && r.Health.Serves && !r.emptied() {
			served = max(served, r.Revision())
		}
	}
	if n.Report.Data.InUse {
		return served == 0
	}
	return served != firstRevision
}

// aloneWithoutKeys reports whether etcd is the only member of a cluster that has never stored a key.
func (r *Report) aloneWithoutKeys() bool {
	return r.solitary() && r.Revision() == firstRevision
}

// markEmptied finds a first member that has begun an empty cluster, if no API server has written the keys that show this. Other
// hosts show that it was not alone, and a restore, a directory or a backup that it had data.
func (c *ControlPlane) markEmptied() {
	for _, n := range c.Nodes {
		r := n.Report
		if r == nil || !r.Health.Serves || c.inPods() {
			continue
		}

		moved := slices.ContainsFunc(r.Directories(), func(f Found) bool { return f.MemberID == r.Data.MemberID })
		hasPast := len(c.Nodes) > 1 || r.lostRestored() || moved
		unwritten := r.aloneWithoutKeys() && hasPast
		written := len(c.Nodes) == 1 && c.hadMoreData(r) // with more nodes, see refounded
		if unwritten || written || c.allBeganEmpty(r) {
			r.Health.Emptied = true
			r.Health.Began = cmp.Or(r.Health.Began, r.Data.Began, &r.Time)
		}
	}
}

// allBeganEmpty reports whether a member serves a cluster that has never stored a key, although a node has a directory with keys.
func (c *ControlPlane) allBeganEmpty(r *Report) bool {
	hasKeys := func(other *Report) bool {
		return other.Health.Serves && other.Revision() > firstRevision && r.sharesCluster(other)
	}
	mayHaveKeys := func(other *Report) bool { return len(other.Directories()) > 0 || other.hasDamagedDirectory() }
	return r.Revision() == firstRevision && len(c.reporting(hasKeys)) == 0 && len(c.reporting(mayHaveKeys)) > 0
}

// hasDamagedDirectory reports whether the node has another directory whose database cannot be read.
func (r *Report) hasDamagedDirectory() bool {
	return slices.ContainsFunc(slices.Concat(r.Data.Others, r.Data.Ignored), Found.needsRepair)
}

// waitsForData reports whether a member has started empty, and cannot serve without other members.
func (r *Report) waitsForData() bool { return r.blank() && len(r.membersInFlags()) > 1 }

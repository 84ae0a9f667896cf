package topology

import (
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
)

// Members that are listed in each other's flags form a new cluster if a majority has lost its data. Without Kubernetes, that
// cluster looks healthy, and the member that still has the keys looks broken.

// emptyQuorum applies if the serving members have started empty, and the cluster's keys are on another node or in
// another directory. Clients may have written since, so the user chooses which data stays.
func (c *ControlPlane) emptyQuorum() *decision.Decision {
	serving := c.votersIn(Serving)
	if !c.quorate() || len(serving) == 0 || slices.ContainsFunc(serving, (*Node).wasRestored) {
		return nil
	}

	var a advice
	a.Sayf("etcd on %s has started empty, and is at revision %d.", list(serving), c.served())
	if keepers := c.keepersOfKeys(serving); len(keepers) > 0 {
		best := datacopy.BestCopy(keepers, (*Node).Copy)
		a.Divergent = true
		a.Sayf("The earlier keys are only on %s.", list(keepers))
		a.Append(c.stopBeforeSaving(best), c.saveOrGiveUp(best, keepers))
		return a.In(StateDegraded)
	}

	moved := bestSpare(c.movedKeys(serving))
	if moved.node == nil {
		return nil
	}

	dir := notation.NodePath{Node: moved.node.Name, File: moved.dir.Path}.String()
	a.Then(decision.Save{})
	a.On(decision.Salvage{Dir: moved.dir.Path, Stays: true}, moved.node.Name)
	a.Sayf("The earlier keys are in %s, at revision %d. Restore them, or move that directory away if you do not need them.", dir, moved.dir.Revision)
	a.Append(c.plan(dir+".db", StateDegraded, a))
	return a.In(StateDegraded)
}

// wasRestored reports whether the data of a node with a report has begun with a snapshot.
func (n *Node) wasRestored() bool { return n.restored() != nil || n.Report.followsRestore() }

// HasWrites reports whether the database or the log of a node can be read, and has more than etcd creates by itself.
func (n *Node) HasWrites() bool {
	if n.Report == nil || !n.Report.Role.HasEtcd() || n.Report.StartedEmpty() || n.State == Emptied {
		return false
	}
	if n.Report.Revision() > firstRevision {
		return true
	}
	log := n.Report.Data.Log
	return log != nil && log.LastTerm > 1 // the first leader has term 2
}

// keepersOfKeys returns the nodes whose data is from before the serving members have started empty.
func (c *ControlPlane) keepersOfKeys(serving []*Node) (keepers []*Node) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		follows := n.State.up() && !slices.Contains(c.ahead(), n) // it may only have answered later than the others
		if follows || !n.HasWrites() {
			continue
		}
		if !slices.ContainsFunc(serving, func(s *Node) bool { return !s.Report.beganEmptyAfter(n.Report) }) {
			keepers = append(keepers, n)
		}
	}
	return keepers
}

// beganEmptyAfter reports whether a serving member that was not restored has none of the history of another node's data.
func (r *Report) beganEmptyAfter(other *Report) bool {
	d := &r.Data
	old := &other.Data
	if r.sharesKubernetes(other) || slices.Contains(d.Removed, old.MemberID) {
		return false
	}

	moreKeys := max(old.Revision, other.Health.Revision) > r.Revision()
	moreEntries := old.Log != nil && r.Health.RaftIndex > 0 && old.Log.Commit > r.Health.RaftIndex
	if r.Revision() == firstRevision {
		return moreKeys || moreEntries || old.Remains != nil // a damaged database may have keys
	}

	if d.Began == nil || old.Began == nil || !d.Began.After(*old.Began) {
		return false
	}
	neverMet := old.Written != nil && r.foundedAfter(*old.Written)
	return moreKeys || moreEntries || neverMet
}

// predatesOthers reports whether the data of a member is much older than that of all other serving members. If these have started
// empty with the same flags, they have the old IDs, so the member follows their leader, and only its hash differs.
func (c *ControlPlane) predatesOthers(n *Node) bool {
	if n.Report == nil || n.Report.Data.Began == nil {
		return false
	}
	related := func(other *Node) bool {
		younger := other.Report.foundedAfter(n.Report.Data.Began.Add(outage))
		return other != n && (!younger || other.wasRestored() || other.Report.sharesKubernetes(n.Report))
	}
	return !slices.ContainsFunc(c.votersIn(Serving), related)
}

// foundedAfter reports whether the node's data was created after a time. Files that were copied to another disk are new, too,
// but the WAL of old data has lost its first segment.
func (r *Report) foundedAfter(t time.Time) bool {
	return r.Data.FirstSegment && r.Data.Began != nil && r.Data.Began.After(t)
}

// sharesKubernetes reports whether two nodes are known to have the data of the same Kubernetes cluster.
func (r *Report) sharesKubernetes(other *Report) bool {
	return r.System != "" && r.System == other.System
}

// movedKeys returns the directories that an etcd without Kubernetes had before all its serving members began. Members that are
// replaced one by one leave such directories, too, but get new IDs, and reach further.
func (c *ControlPlane) movedKeys(serving []*Node) []spare {
	return slices.DeleteFunc(c.directories(), func(s spare) bool {
		knewIt := func(n *Node) bool {
			return n.Report.System != "" || !n.Report.foundedAfter(s.dir.Written.Add(-time.Second)) // a script moves and starts within one second
		}
		givenUp := s.facts.GivenUp || s.facts.AbandonedFor(datacopy.Copy{Written: c.Time})
		replaced := s.dir.MemberID != s.node.Report.Data.MemberID && s.dir.Revision <= c.served()
		return givenUp || replaced || slices.ContainsFunc(serving, knewIt)
	})
}

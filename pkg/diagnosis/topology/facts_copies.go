package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
)

// This file describes each copy of the data in the terms by which datacopy.BestCopy chooses.

// Copy returns the facts about the current data of a node with a report. A running member may have changed it until the report.
func (n *Node) Copy() datacopy.Copy {
	r := n.Report
	d := r.Data
	c := datacopy.Copy{
		Place: datacopy.InMember, Damage: n.damage(), ClusterID: d.ClusterID,
		Revision: r.Revision(), LastIndex: r.Health.RaftIndex, Written: r.Time,
	}

	for _, m := range d.Members {
		c.Members = append(c.Members, m.ID)
	}
	if d.MemberID != "" {
		c.Members = append(c.Members, d.MemberID)
	}

	if d.Remains == nil {
		c.Database = datacopy.Point{Revision: d.Revision, Index: d.ConsistentIndex}
	}
	if c.Damage == datacopy.Partial { // the entries after the damage cannot be replayed
		c.Revision = d.Revision
	}

	if d.Log != nil {
		c.Committed = d.Log.Commit
	}
	if r.sound() {
		c.Log = safety.LogEnd{Term: d.Log.LastTerm, Index: d.Log.LastIndex}
	}
	if d.Began != nil {
		c.Began = *d.Began
	}
	return c
}

func (n *Node) damage() datacopy.Damage {
	switch {
	case n.State != Damaged:
		return datacopy.Intact
	case n.Report.onlyDatabaseDamaged():
		return datacopy.BadDatabase
	case n.Report.Data.Remains == nil:
		return datacopy.Partial
	}
	return datacopy.UnknownDamage
}

// Copy returns the facts about a directory.
func (f Found) Copy() datacopy.Copy {
	c := datacopy.Copy{
		Place: datacopy.InDirectory, GivenUp: f.Replaced || f.Unstarted, Restored: f.Restored,
		ClusterID: f.ClusterID, Revision: f.Revision, Began: f.Began, Written: f.Written,
	}
	if f.MemberID != "" {
		c.Members = []string{f.MemberID}
	}
	return c
}

// Copy returns the facts about a snapshot.
func (s Snapshot) Copy() datacopy.Copy {
	return datacopy.CopyOfBackup(s.Members, datacopy.Point{Revision: s.Revision, Index: s.Index}, s.Time, s.Undated)
}

// spare is a copy that no member uses: a snapshot of the user, or a directory.
type spare struct {
	facts datacopy.Copy
	file  string // of a snapshot
	node  *Node  // with the directory
	dir   Found
}

// snapshots returns the user's snapshots that can be read.
func (c *ControlPlane) snapshots() (all []spare) {
	for _, l := range c.Verdict.Snapshots {
		if l.Err == nil {
			all = append(all, spare{facts: l.Copy(), file: l.Path})
		}
	}
	return all
}

// directories returns the other directories of all nodes.
func (c *ControlPlane) directories() (all []spare) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		for _, f := range n.Report.Directories() {
			all = append(all, spare{facts: f.Copy(), node: n, dir: f})
		}
	}
	return all
}

// sourceDirectories is like directories. If the user has named a backup, it omits those that a run has replaced, because they
// would bring back what that run has undone.
func (c *ControlPlane) sourceDirectories(named bool) []spare {
	return slices.DeleteFunc(c.directories(), func(s spare) bool { return named && s.dir.Replaced })
}

// namesBackup reports whether the user has given a local snapshot.
func (c *ControlPlane) namesBackup() bool { return c.backup != nil || len(c.snapshots()) > 0 }

// BestDirectories returns the directories that may be a source for a restore, the one that loses least first. named is true if the
// user has named a backup.
func (c *ControlPlane) BestDirectories(named bool) (nodes []string, dirs []Found) {
	for left := c.sourceDirectories(named); len(left) > 0; {
		best := bestSpare(left)
		nodes = append(nodes, best.node.Name)
		dirs = append(dirs, best.dir)
		left = slices.DeleteFunc(left, func(s spare) bool { return s.node == best.node && s.dir == best.dir })
	}
	return nodes, dirs
}

// bestSpare returns the zero value if there is none.
func bestSpare(all []spare) spare {
	return datacopy.BestCopy(all, func(s spare) datacopy.Copy { return s.facts })
}

// BestSnapshot returns the path of the user's snapshot that loses least, or "".
func (c *ControlPlane) BestSnapshot() string { return bestSpare(c.snapshots()).file }

// Backup returns the user's backup if it is from this cluster, or else nil.
func (c *ControlPlane) Backup() *Snapshot {
	if c.backup == nil || c.isOtherCluster(*c.backup) {
		return nil
	}
	return c.backup
}

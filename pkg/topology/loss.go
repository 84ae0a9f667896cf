package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcd-restore/etcd-restore/pkg/revision"
)

// Loss describes the revisions that a restore of a snapshot would lose.
type Loss struct {
	Snapshot
	Lost  int64  `json:"lostRevisions"`
	Error string `json:"error,omitempty"` // why Lost is not known
}

// Highest returns the highest revision that any node of the cluster has seen.
func (c *ControlPlane) Highest() (revision int64) {
	for _, n := range c.Nodes {
		hasOldData := func() bool { return !n.Report.anew() && !n.Report.barren() && !n.Report.blank() }
		if n.Report != nil && n.State != Foreign && hasOldData() {
			revision = max(revision, n.Report.Revision())
		}
	}
	return revision
}

// compareSnapshots computes the loss for each snapshot.
func (c *ControlPlane) compareSnapshots(snapshots []Snapshot) {
	c.Verdict.Snapshots = []Loss{}
	for _, s := range snapshots {
		l := Loss{Snapshot: s, Lost: max(0, c.Highest()-s.Revision)}
		if s.RaisedTo > 0 && c.Highest() >= s.RaisedTo { // the cluster was restored from it
			l.Lost = c.Highest() - s.RaisedTo
		}
		switch {
		case s.Err != nil:
			l.Error, l.Lost = s.Err.Error(), 0
		case c.isOtherCluster(s):
			l.Error, l.Lost = "it is from another cluster, or from before its last restore", 0
		case c.Highest() == 0:
			l.Error = "no node has data to compare it with"
		case s.Revision > c.Highest(): // the data that followed the snapshot is missing
			l.Error = "it is newer than the data on the nodes, so the writes after it are unknown"
		case l.Lost >= revision.Margin: // no cluster writes as much
			l.Error, l.Lost = "a restore has raised the revision since then", 0
		}
		c.Verdict.Snapshots = append(c.Verdict.Snapshots, l)
	}
}

// isOtherCluster reports whether a snapshot contains none of the cluster's members.
func (c *ControlPlane) isOtherCluster(s Snapshot) bool {
	known := false
	for _, n := range c.Nodes {
		if n.Member == nil || n.Member.ID == "" {
			continue
		}
		known = true
		if slices.Contains(s.Members, n.Member.ID) {
			return false
		}
	}
	return known && len(s.Members) > 0
}

// leastLossy returns the path of the snapshot with the highest revision, or "".
func (c *ControlPlane) leastLossy() string {
	path, revision := "", int64(-1)
	for _, l := range c.Verdict.Snapshots {
		if l.Err == nil && l.Revision > revision {
			path, revision = l.Path, l.Revision
		}
	}
	return path
}

func (c *ControlPlane) lossClause(l Loss) string {
	name := fmt.Sprintf("snapshot %s from %s", l.Path, c.clock(l.Time))
	switch {
	case l.Err != nil:
		return fmt.Sprintf("snapshot %s cannot be read: %v", l.Path, l.Err)
	case l.Error != "":
		return fmt.Sprintf("%s has revision %d: %s", name, l.Revision, l.Error)
	case l.Lost == 0:
		return fmt.Sprintf("%s would lose nothing, as far as is known", name)
	}
	return fmt.Sprintf("%s would lose %s %s", name, humanize.Comma(l.Lost), plural(int(min(l.Lost, 2)), "revision", "revisions"))
}

// clock formats a time, without the date if it is today.
func (c *ControlPlane) clock(t time.Time) string {
	t = t.UTC()
	if now := c.Time.UTC(); now.YearDay() == t.YearDay() && now.Year() == t.Year() {
		return t.Format("15:04")
	}
	return t.Format("2006-01-02 15:04")
}

// Salvage describes the data that can be recovered from the remaining members.
//
// Among stopped members, Raft would elect the member whose last log entry has the highest term, and
// then the highest index. If a majority of the voters was compared, this member has every acknowledged
// write.
type Salvage struct {
	From     string   `json:"from"`     // node whose data to use
	Nodes    []string `json:"nodes"`    // that were compared, including From
	Majority bool     `json:"majority"` // the log of From has every acknowledged write
	Complete bool     `json:"complete"` // nothing is lost: in addition, its database was checked
	Running  bool     `json:"running"`  // From is still running, so the end of its log is unknown
	Damaged  bool     `json:"damaged"`  // only part of its data can be read
	Revision int64    `json:"revision"`
}

// Salvage returns the member whose data to use if there is no quorum, or nil if no member has data.
func (c *ControlPlane) Salvage() *Salvage {
	var stopped, running, damaged []*Node
	deleted := slices.ContainsFunc(c.emptied(), func(n *Node) bool { return !n.Report.anew() }) // the data was deleted on all running members
	for _, n := range c.votersIn(Stopped, NoLeader, Hanging, NoAnswer, Damaged, Serving) {
		switch {
		case deleted && n.State.up():
		case n.State == Stopped:
			stopped = append(stopped, n)
		case n.State == Damaged && n.Report.Data.ConsistentIndex > 0:
			damaged = append(damaged, n)
		case n.State.up():
			running = append(running, n)
		}
	}
	candidates, further := slices.Concat(stopped, running), (*Report).byRevision
	switch {
	case len(running) == 0 && len(stopped) > 0:
		further = (*Report).byLog
	case len(candidates) == 0:
		candidates = damaged
	}
	if len(candidates) == 0 {
		return nil
	}
	best := slices.MaxFunc(candidates, func(a, b *Node) int { return further(a.Report, b.Report) })
	s := &Salvage{From: best.Name, Nodes: []string{best.Name}, Running: best.State.up(), Damaged: slices.Contains(damaged, best), Revision: best.Report.Revision()}
	for _, n := range append(running, stopped...) {
		if n != best {
			s.Nodes = append(s.Nodes, n.Name)
		}
	}
	compared := slices.DeleteFunc(append(running, stopped...), func(n *Node) bool { return n.Report.Data.Forgotten })
	s.Majority = len(running) == 0 && !s.Damaged && len(compared) >= c.Verdict.Quorum
	s.Complete = s.Majority && best.Report.Data.Unchecked == ""
	return s
}

// byLog compares stopped members by Raft's election rule. If they are equal, the member with fewer
// entries to replay is preferred.
func (r *Report) byLog(other *Report) int {
	a, b := r.Data.Log, other.Data.Log
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex), cmp.Compare(r.Data.ConsistentIndex, other.Data.ConsistentIndex))
}

// byRevision compares members if some of them are running, because the end of their logs is then
// unknown.
func (r *Report) byRevision(other *Report) int {
	return cmp.Or(cmp.Compare(r.Revision(), other.Revision()), cmp.Compare(r.Data.ConsistentIndex, other.Data.ConsistentIndex))
}

// dataClause returns what is known about the data of stopped members. intact is true if all of it was checked.
func dataClause(stopped []*Node) (text string, intact bool) {
	for _, n := range stopped {
		if why := n.Report.Data.Unchecked; why != "" {
			return fmt.Sprintf("the database of %s was not checked (%s)", n.Name, why), false
		}
	}
	return plural(len(stopped), "its", "their") + " data is intact", true
}

func (c *ControlPlane) salvageClause() string {
	s := c.Verdict.Salvage
	if s == nil && len(c.hiddenNodes(true)) > 0 {
		return "no member that answers has readable data"
	} else if s == nil {
		return "no member has readable data"
	}
	holds := fmt.Sprintf("%s has revision %d", s.From, s.Revision)
	switch from := c.Node(s.From); {
	case s.Damaged && from.Report.Data.Log != nil:
		return holds + ", but its database is damaged: a salvage needs a log that reaches back to the creation of the cluster, or to a snapshot"
	case s.Damaged:
		return holds + ", but its data is damaged: a salvage recovers the readable part"
	case s.Complete:
		return fmt.Sprintf("%s, and a salvage of %s loses nothing", holds, enumerate(s.Nodes))
	case s.Majority:
		return fmt.Sprintf("%s, and its log has every acknowledged write; a salvage shows whether its database is damaged", holds)
	}
	var others []string
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Voter() && !slices.Contains(s.Nodes, n.Name) && !c.unstarted(n) {
			others = append(others, n.Name)
		}
	}
	if len(others) == 0 { // some of these members are still running
		return fmt.Sprintf("%s, and with all stopped, a salvage of %s gets every write, unless it finds damage", holds, enumerate(s.Nodes))
	}
	return fmt.Sprintf("%s, but a salvage of %s may lack writes that only %s had", holds, enumerate(s.Nodes), enumerate(others))
}

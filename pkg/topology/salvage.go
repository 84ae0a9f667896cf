package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/rules"
)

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

	Repair   bool   `json:"repair,omitempty"`   // only the database of From is damaged, and not its log
	BaseNode string `json:"baseNode,omitempty"` // intact member on whose database the log of From is replayed
	Base     string `json:"base,omitempty"`     // given snapshot that replaces the damaged database, or fills its holes
}

// Salvage returns the member whose data to use if there is no quorum, or nil if no member has data.
func (c *ControlPlane) Salvage() *Salvage {
	stopped, running, damaged := c.votersIn(Stopped), c.votersIn(NoLeader, Hanging, NoAnswer, Serving), c.votersIn(Damaged)
	if slices.ContainsFunc(c.emptied(), func(n *Node) bool { return !n.Report.anew() }) { // the data was deleted on all running members
		running = nil
	}
	damaged = take(&damaged, func(n *Node) bool { return c.salvageable(n.Report) })
	best := c.salvageByLogs(stopped, running, slices.Clone(damaged))
	withoutLog := furthest(take(&damaged, func(n *Node) bool { return n.Report.Data.Remains == nil }), (*Report).byRevision)
	if withoutLog != nil && withoutLog.Report.hasAppliedMore(c.Node(best.From).Report) {
		return c.salvageOf(withoutLog, nil)
	}
	return best
}

// hasAppliedMore reports whether the database of a member is ahead of both the database and the log of another one.
func (r *Report) hasAppliedMore(other *Report) bool {
	if other.onlyDatabaseDamaged() {
		return r.Data.ConsistentIndex > other.Data.Log.LastIndex
	}
	return r.Data.Revision > other.Revision()
}

// salvageByLogs returns the best of these members, and one with a damaged log only if there is no other.
func (c *ControlPlane) salvageByLogs(stopped, running, damaged []*Node) *Salvage {
	if len(running) > 0 {
		return c.salvageOf(furthest(slices.Concat(stopped, running), (*Report).byRevision), slices.Concat(running, stopped))
	}
	intact := c.byElection(furthest(stopped, (*Report).byLog))
	repaired := c.byElection(furthest(take(&damaged, func(n *Node) bool { return n.Report.onlyDatabaseDamaged() }), (*Report).byLog))
	if intact != nil && (intact.Majority || repaired == nil || slices.Contains(intact.Nodes, repaired.From)) {
		return intact
	}
	return cmp.Or(repaired, c.salvageOf(furthest(damaged, (*Report).byRevision), nil))
}

// furthest returns the node with the newest data, or nil if there are no nodes.
func furthest(nodes []*Node, compare func(a, b *Report) int) *Node {
	if len(nodes) == 0 {
		return nil
	}
	return slices.MaxFunc(nodes, func(a, b *Node) int { return compare(a.Report, b.Report) })
}

// byElection returns the salvage of a stopped member, which may be nil. A complete log votes for it unless it is newer,
// also if the database next to that log is damaged.
func (c *ControlPlane) byElection(from *Node) *Salvage {
	if from == nil {
		return nil
	}
	var compared []*Node
	votes, needed, own := 0, c.Verdict.Quorum, from.Report.Data
	for _, n := range c.votersIn(Stopped, Damaged) {
		d := n.Report.Data
		if n.State == Damaged && (!n.Report.onlyDatabaseDamaged() || d.ClusterID != own.ClusterID) || d.Log.compare(own.Log) > 0 {
			continue
		}
		if compared = append(compared, n); !d.Forgotten && !d.Guessed && !d.ShortLog {
			votes++
		}
	}
	if own.Remains != nil { // without a database, only the log knows the members that were not asked
		needed = max(needed, rules.Majority(own.Remains.Voters))
	}
	s := c.salvageOf(from, compared)
	s.Majority = votes >= needed && !own.Guessed && !own.ShortLog && (own.Remains == nil || own.Remains.Voters > 0)
	s.Complete = s.Majority && !s.Damaged && own.Unchecked == ""
	return s
}

// salvageOf returns the salvage of a member, which may be nil, without a majority.
func (c *ControlPlane) salvageOf(from *Node, compared []*Node) *Salvage {
	if from == nil {
		return nil
	}
	r := from.Report
	s := &Salvage{
		From: from.Name, Nodes: []string{from.Name}, Running: from.State.up(), Revision: r.Revision(),
		Damaged: from.State == Damaged || r.Data.ShortLog, Repair: r.onlyDatabaseDamaged(),
	}
	for _, n := range compared {
		if n != from {
			s.Nodes = append(s.Nodes, n.Name)
		}
	}
	if left := r.Data.Remains; left != nil && !left.SinceEmpty {
		if s.BaseNode = c.baseNode(r); s.BaseNode == "" {
			s.Base, _ = c.baseSnapshot(r)
		}
	}
	return s
}

// compare compares the ends of two logs by Raft's election rule.
func (l *Log) compare(other *Log) int {
	return rules.LogEnd{Term: l.LastTerm, Index: l.LastIndex}.Compare(rules.LogEnd{Term: other.LastTerm, Index: other.LastIndex})
}

// byLog compares stopped members by Raft's election rule. If they are equal, the member with fewer
// entries to replay is preferred.
func (r *Report) byLog(other *Report) int {
	return cmp.Or(r.Data.Log.compare(other.Data.Log), cmp.Compare(r.Data.ConsistentIndex, other.Data.ConsistentIndex))
}

// byRevision compares members if some of them are running, because the end of their logs is then
// unknown.
func (r *Report) byRevision(other *Report) int {
	return cmp.Or(cmp.Compare(r.Revision(), other.Revision()), cmp.Compare(r.Data.ConsistentIndex, other.Data.ConsistentIndex))
}

// dataClause returns what is known about the data of stopped members. intact is true if all of it was checked.
func dataClause(stopped []*Node) (text string, intact bool) {
	for _, n := range stopped {
		if n.Report.Data.Guessed {
			return fmt.Sprintf("it is not known which directory of %s has the current data: %s", n.Name, n.Report.candidates()), false
		}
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
	case from.Report.Data.Guessed:
		return fmt.Sprintf("%s in %s, which may not be its newest data", holds, from.Report.Data.Path)
	case from.Report.Data.Remains != nil:
		return c.repairClause()
	case s.Damaged:
		return holds + ", but its data is damaged: a salvage recovers the readable part"
	case c.behindDamaged():
		return holds + ", and the logs next to the damaged databases may have later writes: with all members stopped, save combines them"
	case s.Complete:
		return fmt.Sprintf("%s, and a salvage of %s loses nothing", holds, english.List(s.Nodes))
	case s.Majority:
		return fmt.Sprintf("%s, and no log of a majority reaches further; a salvage shows whether its database is damaged", holds)
	}
	var others []string
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Voter() && !slices.Contains(s.Nodes, n.Name) && !c.unstarted(n) {
			others = append(others, n.Name)
		}
	}
	if len(others) == 0 { // some of these members are still running
		return fmt.Sprintf("%s, and with all stopped, a salvage of %s gets every write, unless it finds damage", holds, english.List(s.Nodes))
	}
	return fmt.Sprintf("%s, but a salvage of %s may lack writes that only %s had", holds, english.List(s.Nodes), english.List(others))
}

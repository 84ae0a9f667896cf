package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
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
	sources := c.sources()
	running := slices.ContainsFunc(sources, func(n *Node) bool { return n.State.up() })
	if running { // the end of its log is not known, so logs cannot be compared: see behindDamaged
		sources = slices.DeleteFunc(sources, func(n *Node) bool { return n.damage() == evidence.BadDatabase })
	}

	from := evidence.BestCopy(sources, func(n *Node) evidence.Copy {
		facts := n.Copy()
		_, facts.Elected = c.election(n)
		return facts
	})
	if from == nil {
		return nil
	}

	if running && from.State != Damaged {
		return c.salvageOf(from, slices.Concat(c.votersIn(NoLeader, Hanging, NoAnswer, Serving), c.votersIn(Stopped)))
	}

	compared, elected := c.election(from)
	s := c.salvageOf(from, compared)
	s.Majority = elected
	s.Complete = elected && !s.Damaged && from.Report.Data.Unchecked == ""
	return s
}

// sources returns the voters from which a snapshot can be made.
func (c *ControlPlane) sources() []*Node {
	running := c.votersIn(NoLeader, Hanging, NoAnswer, Serving)
	if slices.ContainsFunc(c.emptied(), func(n *Node) bool { return !n.Report.anew() }) { // a client has deleted their keys, too
		running = nil
	}
	damaged := slices.DeleteFunc(c.votersIn(Damaged), func(n *Node) bool { return !c.salvageable(n.Report) })
	all := slices.Concat(c.votersIn(Stopped), running, damaged)
	restored := take(&all, func(n *Node) bool { return c.superseded(n.Report) })
	if len(all) == 0 {
		return restored
	}
	return all
}

// election returns the stopped members whose logs are not newer than that of a candidate, and whether they are a majority. A
// complete log votes also if the database next to it is damaged.
func (c *ControlPlane) election(candidate *Node) (compared []*Node, elected bool) {
	own := candidate.Copy()
	votes := 0
	for _, n := range c.votersIn(Stopped, Damaged) {
		other := n.Copy()
		if other.Log.Index == 0 || !other.SameHistory(own) || other.Log.Compare(own.Log) > 0 {
			continue
		}

		compared = append(compared, n)
		if d := &n.Report.Data; d.isCurrent() && !d.Forgotten {
			votes++
		}
	}

	d := &candidate.Report.Data
	elected = d.isCurrent() && votes >= c.Verdict.Quorum
	if left := d.Remains; left != nil { // without a database, only the log knows the members that were not asked
		elected = elected && left.Voters > 0 && votes >= safety.Majority(left.Voters)
	}
	return compared, elected
}

// isCurrent reports whether nothing suggests that the member has written more than this log.
func (d *Data) isCurrent() bool { return !d.Guessed && !d.ShortLog }

// salvageOf returns the salvage of a member, without a majority.
func (c *ControlPlane) salvageOf(from *Node, compared []*Node) *Salvage {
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
		s.BaseNode = c.baseNode(r)
		if s.BaseNode == "" {
			s.Base, _ = c.baseSnapshot(r)
		}
	}
	return s
}

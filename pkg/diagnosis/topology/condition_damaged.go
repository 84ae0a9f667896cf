package topology

import (
	"cmp"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// Remains describes what is left of a stopped member whose database is damaged, outdated or missing.
type Remains struct {
	NoKeys     bool   `json:"noKeys"`     // no page of the database has a key
	FirstIndex uint64 `json:"firstIndex"` // of the log; 0: the log cannot be read completely
	SinceEmpty bool   `json:"sinceEmpty"` // the log has all entries since the cluster was created
	Voters     int    `json:"voters"`     // according to the log; 0: not known
}

// repairable reports whether a salvage needs no other database.
func (d *Data) repairable() bool {
	if d.Remains == nil {
		return d.ConsistentIndex > 0
	}
	return !d.Remains.NoKeys || d.Remains.SinceEmpty
}

// onlyDatabaseDamaged reports whether the member has a complete log, and no usable database.
func (r *Report) onlyDatabaseDamaged() bool { return r.Data.Remains != nil && r.sound() }

// reaches reports whether the member's log can be replayed on a database that has applied an entry.
func (r *Report) reaches(index uint64) bool {
	return r.onlyDatabaseDamaged() && index > 0 && r.Data.Remains.FirstIndex <= index+1 && index <= r.Data.Log.LastIndex
}

// baseNode returns an intact member on whose database the log of a damaged one can be replayed, or "".
func (c *ControlPlane) baseNode(damaged *Report) string {
	for _, n := range c.votersIn(Stopped) {
		if damaged.reaches(n.Report.Data.ConsistentIndex) && !n.Report.Data.Forgotten && !c.superseded(n.Report) {
			return n.Name
		}
	}
	return ""
}

// baseSnapshot returns the given snapshot that helps a damaged member most, or "". If the log does not reach it, it can
// still fill holes.
func (c *ControlPlane) baseSnapshot(damaged *Report) (path string, reached bool) {
	var best Snapshot
	for _, l := range c.Verdict.Snapshots {
		ours := l.Err == nil && l.Partial == "" && slices.Contains(l.Members, damaged.Data.MemberID)
		reaches := damaged.reaches(l.Index)
		better := l.Revision > best.Revision
		if reaches != reached { // this counts more than the revision
			better = reaches
		}

		if ours && better {
			best = l.Snapshot
			reached = reaches
		}
	}
	return best.Path, reached
}

// salvageable reports whether a damaged member is a source for a salvage.
func (c *ControlPlane) salvageable(r *Report) bool {
	_, reached := c.baseSnapshot(r)
	return r.Data.repairable() || reached || c.baseNode(r) != ""
}

const restartsHarm = "each restart of etcd can overwrite data that a repair needs"

// behindDamaged reports whether the best member runs, and a log next to a damaged database may have later writes. save
// only compares the logs of stopped members.
func (c *ControlPlane) behindDamaged(s *Salvage) bool {
	return s.Running && len(c.unreached()) == 0 && slices.ContainsFunc(c.votersIn(Damaged), func(n *Node) bool {
		return n.Report.onlyDatabaseDamaged() && n.Report.Data.Log.LastIndex > c.Node(s.From).Report.Data.ConsistentIndex
	})
}

// protect returns the steps that stop the restarts on all damaged databases if a salvage uses one. Each start can overwrite
// pages that a repair needs. s may be nil.
func (c *ControlPlane) protect(s *Salvage) (steps []step) {
	if s == nil || !s.Damaged && !c.behindDamaged(s) {
		return nil
	}

	for _, n := range c.votersIn(Damaged) {
		switch r := n.Report; {
		case r.Data.Remains == nil || !r.isRestarted():
		case c.inPods():
			return []step{do(decision.StopPods{})}
		default:
			stop := cmp.Or(r.Etcd.Runner().Command(nodesetup.Stop), nodesetup.StopKubelet)
			steps = append(steps, step{On: n.Name, Do: decision.Urgent{Command: stop}})
		}
	}
	return steps
}

// isRestarted reports whether a program may start etcd again after it has ended.
func (r *Report) isRestarted() bool { return !r.Etcd.Runner().ByKubelet() || !r.kubelet().IsAbsent() }

// damaged returns the advice for a node whose database is damaged.
func (j nodeJudge) damaged() (Advice, bool) {
	d := j.Data
	text := "etcd is down, and its database is damaged: " + d.DatabaseError + "."
	if len(d.Members) > 1 || d.Remains.Voters > 1 {
		text += " If the other members are healthy, rejoin this one instead of restoring."
	}

	if !d.repairable() && d.Log == nil {
		return j.needsRestore(text)
	}
	return advise(StateDown, text+j.directorySentences()+" Act now: "+restartsHarm+".", byRecover()...)
}

// stuck reports whether etcd runs, and will not finish its start, because its log is missing or behind its database.
func (n *Node) stuck() bool {
	return n.State == Hanging && (n.Report.Data.ShortLog || n.Report.Data.NoLog)
}

// runningIn returns the voters in these states that may take part in a quorum.
func (c *ControlPlane) runningIn(states ...State) []*Node {
	return slices.DeleteFunc(c.votersIn(states...), (*Node).stuck)
}

package remedy

import (
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
)

// SetAside is readable data that a remedy does not keep in the cluster, and that has or may have writes of its own.
type SetAside struct {
	Name     string    `json:"name"`                // a member, a directory of a node, a file or an archive
	Revision int64     `json:"revision"`            // 0 if only the log can be read
	Index    uint64    `json:"raftIndex,omitempty"` // last committed entry in the log of a stopped member
	Time     time.Time `json:"time,omitzero"`       // of a backup or a directory
	Undated  bool      `json:"undated,omitempty"`   // time is only that of the backup's file, so the data can be older
	Risk     Risk      `json:"risk,omitempty"`      // loss: it reaches further; divergent: it may have another history; absent: it was given up earlier
}

// data is a copy of the cluster's data that a remedy can keep or set aside.
type data struct {
	datacopy.Copy
	name      string
	directory *topology.Found // nil for other data
	node      string          // with that directory
}

// memberData returns the current data of a node with a report. Its revision omits the log, whose entries may not be writes.
func memberData(n *topology.Node) data {
	c := n.Copy()
	c.Revision = max(n.Report.Data.Revision, n.Report.Health.Revision)
	return data{Copy: c, name: n.Name}
}

func directoryData(node string, f topology.Found) data {
	return data{Copy: f.Copy(), name: notation.NodePath{Node: node, File: f.Path}.String(), directory: &f, node: node}
}

// directories returns the data in the other directories of a node.
func directories(n *topology.Node) (all []data) {
	for _, f := range n.Report.Directories() {
		all = append(all, directoryData(n.Name, f))
	}
	return all
}

// setAside is the rule for every remedy. It returns the other data that reaches further than the kept data, or has another history.
func setAside(kept data, others []data) (all []SetAside) {
	for _, other := range others {
		listed := slices.ContainsFunc(all, func(a SetAside) bool { return a.Name == other.name })
		switch {
		case listed, other.name == kept.name, other.precedes(kept):
		case other.SameHistory(kept.Copy) && !other.Ahead(kept.Copy):
		case other.givenUpFor(kept):
			all = append(all, other.aside(""))
		case other.SameHistory(kept.Copy):
			all = append(all, other.aside(Loss))
		default:
			all = append(all, other.aside(Divergent))
		}
	}
	return all
}

// precedes reports whether d cannot have writes that the kept data lacks.
func (d data) precedes(kept data) bool {
	if d.directory != nil && d.directory.Unstarted { // it has only the writes of its snapshot
		return d.Revision <= kept.Revision
	}
	return d.Precedes(kept.Copy)
}

// givenUpFor reports whether d is a directory that the user has replaced in an earlier run, or has abandoned long ago.
func (d data) givenUpFor(kept data) bool {
	return d.directory != nil && (d.directory.Replaced || d.AbandonedFor(kept.Copy))
}

func (d data) aside(risk Risk) SetAside {
	a := SetAside{Name: d.name, Revision: d.Revision, Risk: risk}
	if d.Place == datacopy.InMember {
		a.Index = d.Committed
	} else {
		a.Time = d.Written
		a.Undated = d.Undated
	}
	return a
}

// bestServing returns the serving voter that reaches furthest, apart from those that rejoin. It returns nil if there is none.
func (r *Remedy) bestServing() (best *topology.Node) {
	for i := range r.Plane.Nodes {
		n := &r.Plane.Nodes[i]
		if n.State != topology.Serving || !n.Voter() || slices.Contains(r.Members, n.Name) {
			continue
		}
		if best == nil || n.Report.Health.RaftIndex > best.Report.Health.RaftIndex {
			best = n
		}
	}
	return best
}

// wasPartOf reports whether a damaged node is a member of the serving node's cluster, or was removed by its quorum. The
// cluster ID does not show that: a restore by hand can keep it, and --force-new-cluster removes members without a quorum.
func (r *Remedy) wasPartOf(n, serving *topology.Node) bool {
	d := n.Report.Data
	if serving == nil {
		return false
	}

	if d.Log != nil {
		health := serving.Report.Health
		laterTerm := d.Log.LastTerm > health.Term
		laterCommit := health.RaftIndex > 0 && d.Log.Commit > health.RaftIndex
		if laterTerm || laterCommit {
			return false // a quorum has all committed entries of its history
		}
	}

	if n.Member != nil { // the cluster still lists it
		return true
	}

	formerVoters := len(d.Members) // according to the damaged node; 0 if unknown
	if d.Remains != nil {          // its database is unusable, but its log may name the voters
		formerVoters = max(formerVoters, d.Remains.Voters)
	}
	// A removal counts as the decision of a quorum if the cluster is still as large as a majority of the former voters.
	// --force-new-cluster leaves only one.
	majorityRemains := formerVoters > 0 && r.Plane.Verdict.Voters >= safety.Majority(formerVoters)
	return majorityRemains && slices.Contains(serving.Report.Data.Removed, d.MemberID)
}

// compareRejoining sets the effect of a rejoin. Intact data counts as another history, because the member could otherwise
// continue with it. The exception is a member that its quorum has removed.
func (r *Remedy) compareRejoining() {
	var served data
	serving := r.bestServing()
	if serving != nil {
		served = memberData(serving)
		r.Effect.Serves = served.copy()
	}

	for _, name := range r.Members {
		n := r.Plane.Node(name)
		others := directories(n)
		switch {
		case n.State == topology.Emptied && n.Report.Revision() > 1: // clients can write to it until it stops
			r.Effect.SetAside = append(r.Effect.SetAside, memberData(n).aside(Divergent))
		case !n.HasWrites():
		case n.State == topology.Damaged && r.wasPartOf(n, serving), r.removedByQuorum(n, serving):
			others = append(others, memberData(n))
		default:
			r.Effect.SetAside = append(r.Effect.SetAside, memberData(n).aside(Divergent))
		}
		r.Effect.SetAside = append(r.Effect.SetAside, setAside(served, others)...)
	}
}

func (r *Remedy) addRisks(all []SetAside) {
	for _, a := range all {
		r.risk(a.Risk, a.Risk != "")
	}
}

// setAsideBy returns the data that a restore from a source sets aside.
func (s *Search) setAsideBy(from *Source) []SetAside {
	if s.deleted() { // the user goes back on purpose
		return nil
	}
	others := slices.Clone(s.read)
	for i := range s.Plane.Nodes {
		n := &s.Plane.Nodes[i]
		if n.HasWrites() {
			others = append(others, memberData(n))
		}
		others = append(others, directories(n)...)
	}
	return append(setAside(from.data, others), s.unreadAside(from)...)
}

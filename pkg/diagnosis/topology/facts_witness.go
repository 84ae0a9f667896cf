package topology

import (
	"cmp"
	"slices"
)

// chooseWitness returns the report whose member list describes the current cluster, or nil if no list does.
func (c *ControlPlane) chooseWitness() *Report {
	candidates := c.reporting(func(r *Report) bool {
		return len(r.Data.Members) > 0 && !r.startedAlone() && !c.superseded(r)
	})
	if len(candidates) == 0 || c.undecided() {
		return nil
	}
	best := slices.MaxFunc(candidates, func(a, b *Node) int { return c.standingOf(a.Report).compare(c.standingOf(b.Report)) })
	return best.Report
}

// standing contains the reasons to believe a member list, the strongest first.
type standing struct {
	hasKeys  bool
	restored bool // it is not from before the last restore
	serving  int  // nodes of its cluster
	kept     bool // no node knows of its removal
	nodes    int  // of its cluster
	serves   bool
	runs     bool
	members  int
	older    bool // it has not begun empty next to data that reaches further
	recent   bool // no other cluster of one member has clearly more writes
	revision int64
	index    uint64
	name     string // the first one wins
}

func (c *ControlPlane) standingOf(r *Report) standing {
	d := &r.Data
	s := standing{
		hasKeys:  !r.emptied() && !r.hidden() && !r.blank() && !r.aloneWithoutKeys(),
		restored: c.followsLastRestore(r),
		kept:     true,
		serves:   r.Health.Serves,
		runs:     d.InUse,
		members:  len(d.Members),
		revision: d.Revision,
		index:    d.ConsistentIndex,
	}

	if s.serves && r.solitary() { // such clusters overtake each other, and the choice has to be the same in each survey
		behind := len(c.reporting(func(other *Report) bool { return other.Revision() > r.Revision() })) > 0
		s.older = !r.grownFromEmpty() || !behind
		s.recent = len(c.reporting(r.isOutwrittenBy)) == 0
		s.revision = 0
		s.index = 0
		s.name = r.Hostname
	}

	for _, n := range c.reporting(func(other *Report) bool { return len(other.Data.Members) > 0 }) {
		other := n.Report
		if other.Data.ClusterID == d.ClusterID && slices.Contains(other.Data.Removed, d.MemberID) {
			s.kept = false
		}
		if other == r || r.sharesCluster(other) {
			s.nodes++
			s.serving += oneIf(other.Health.Serves)
		}
	}
	return s
}

// idleWrites is the number of revisions by which idle Kubernetes clusters overtake each other, because each one renews its
// leases. Up to this difference, clusters count as equally recent, and the name decides.
const idleWrites = 100

// isOutwrittenBy reports whether another node serves a cluster of one member that has clearly more writes.
func (r *Report) isOutwrittenBy(other *Report) bool {
	limit := r.Revision()
	if r.Role.HasAPIServer() || r.System != "" {
		limit += idleWrites
	}
	return other.Health.Serves && other.solitary() && !other.emptied() && other.Revision() > limit
}

// followsLastRestore reports whether a node has the data of the last restore, or has replaced that by a cluster that serves.
func (c *ControlPlane) followsLastRestore(r *Report) bool {
	last := c.lastRestored()
	if last == nil {
		return false
	}
	tookPart := r.Restored != nil && r.Restored.Decision == last.Decision
	replaced := tookPart && r.Health.Serves && !r.beforeRestore()
	return r.Data.ClusterID == last.ClusterID || replaced
}

func (s standing) compare(other standing) int {
	return cmp.Or(
		cmp.Compare(oneIf(s.hasKeys), oneIf(other.hasKeys)),
		cmp.Compare(oneIf(s.restored), oneIf(other.restored)),
		cmp.Compare(s.serving, other.serving),
		cmp.Compare(oneIf(s.kept), oneIf(other.kept)),
		cmp.Compare(s.nodes, other.nodes),
		cmp.Compare(oneIf(s.serves), oneIf(other.serves)),
		cmp.Compare(oneIf(s.runs), oneIf(other.runs)),
		cmp.Compare(s.members, other.members),
		cmp.Compare(oneIf(s.older), oneIf(other.older)),
		cmp.Compare(oneIf(s.recent), oneIf(other.recent)),
		cmp.Compare(s.revision, other.revision),
		cmp.Compare(s.index, other.index),
		cmp.Compare(other.name, s.name),
	)
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
)

// This file compares the members by their revisions. Unlike hashes, that costs nothing, and also works if their histories no
// longer overlap.

// lacksRevisions reports whether a member has applied the log of another one, and has a lower revision than that log implies. An
// entry raises the revision by one at most.
func (h Health) lacksRevisions(other Health) bool {
	if h.QuorumRevision == 0 || h.RaftIndex == 0 || other.RaftIndex == 0 {
		return false
	}
	laterEntries := int64(other.RaftIndex - min(other.RaftIndex, h.RaftIndex)) //nolint:gosec // an index is far below 2^63
	return h.QuorumRevision < other.Revision-laterEntries
}

// IsBehindQuorum reports whether a member lacks revisions that a quorum of the other voters has. Only that allows its replacement:
// a single member that is ahead may be the wrong one, or may have the only copy of some writes.
func (h Health) IsBehindQuorum(others []Health, voters int) bool {
	ahead := 0
	for _, other := range others {
		ahead += oneIf(h.lacksRevisions(other))
	}
	return ahead >= safety.Majority(voters)
}

// oddRevisions is like OddMembers for the revisions.
func (c *ControlPlane) oddRevisions() (odd []string, differ bool) {
	var all []Health
	for _, n := range c.votersIn(Serving) {
		all = append(all, n.Report.Health)
	}

	for _, n := range c.votersIn(Serving) {
		differ = differ || slices.ContainsFunc(all, n.Report.Health.lacksRevisions)
		if n.Report.Health.IsBehindQuorum(all, c.Verdict.Voters) {
			odd = append(odd, n.Member.ID)
		}
	}
	return odd, differ
}

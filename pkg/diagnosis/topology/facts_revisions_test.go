package topology_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// withRevisions returns three members without hashes, at the same entry of the log, whose databases are full.
func withRevisions(revisions ...int64) topology.Input {
	input := topologytest.Input("cp1", "cp2", "cp3")
	input.Hashes = nil
	for i, a := range input.Answers {
		h := &a.Report.Health
		h.RaftIndex, h.Revision, h.QuorumRevision = 1000, revisions[i], revisions[i]
		h.Alarms = []string{"memberID:1 alarm:NOSPACE"}
	}
	return input
}

// A member that has skipped writes has to be replaced before any compaction: https://github.com/etcd-io/etcd/issues/8214.
func TestMemberWithoutSomeRevisions(t *testing.T) {
	t.Parallel()
	d := newPlane(t, withRevisions(611, 540, 611), topology.Choice{}).Decision()
	if !d.Divergent || !d.HasOn("cp2", decision.Is[decision.Rejoin]) || d.Has(decision.Is[decision.Compact]) {
		t.Errorf("one member is behind: %+v", d)
	}

	d = newPlane(t, withRevisions(540, 611, 540), topology.Choice{}).Decision()
	if !strings.Contains(strings.Join(d.Reasons, " "), "No majority") || d.Has(decision.Is[decision.Rejoin], decision.Is[decision.Compact]) {
		t.Errorf("one member has the only copy of some writes: %+v", d)
	}
}

// Writes between the answers hide that cp2 is as far behind cp3 as cp1 is.
func TestOneMemberAheadReplacesNone(t *testing.T) {
	t.Parallel()
	input := withRevisions(540, 540, 542)
	input.Answers[1].Report.Health.QuorumRevision = 545
	if d := newPlane(t, input, topology.Choice{}).Decision(); !d.Divergent || d.Has(decision.Is[decision.Rejoin]) {
		t.Errorf("%+v", d)
	}
}

// The members answer at different times, and may not have applied all committed entries.
func TestWritesDoNotMakeMembersDiffer(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	revisionAt := []int64{1}
	for range 100 {
		revisionAt = append(revisionAt, revisionAt[len(revisionAt)-1]+random.Int64N(2))
	}

	for range 200 {
		input := withRevisions(1, 1, 1)
		for _, a := range input.Answers {
			committed := 1 + random.Uint64N(100)
			h := &a.Report.Health
			h.RaftIndex = committed
			h.Revision = revisionAt[random.Uint64N(committed+1)]
			h.QuorumRevision = revisionAt[committed]
		}
		if c := newPlane(t, input, topology.Choice{}); c.Divergent {
			t.Fatalf("%s", c.Verdict.Message)
		}
	}
}

package remedy

import (
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// emptyQuorum returns three members without Kubernetes. cp1 has a fate, and the others have started empty a minute ago.
func emptyQuorum(t *testing.T, fate string, revision int64) topology.Input {
	t.Helper()
	in := topologytest.Situation(t, 3, "no API, cp1 "+fate)
	old := topologytest.Noon.Add(-100 * time.Hour)
	stopped := topologytest.Noon.Add(-time.Hour)
	recent := topologytest.Noon.Add(-time.Minute)
	for _, a := range in.Answers {
		a.Report.System = ""
	}
	first := &in.Answers[0].Report.Data
	first.Began, first.Written = &old, &stopped
	for _, a := range in.Answers[1:] {
		r := a.Report
		r.Data.Began, r.Data.FirstSegment = &recent, true
		r.Data.Revision, r.Data.HighestRevision, r.Health.Revision = revision, revision, revision
		r.Data.ConsistentIndex, r.Health.RaftIndex = uint64(revision)+8, uint64(revision)+8
	}
	return in
}

// No state of the only member with keys, and no number of later writes, lets recover replace it.
func TestOnlyCopyStays(t *testing.T) {
	t.Parallel()
	for _, fate := range []string{"stopped", "damaged", "bad page", "crashes", "refuses", "holds other data", "differs"} {
		for _, revision := range []int64{1, 30, 90000} {
			if fate == "differs" && revision == 1 { // it follows the leader, whose entries have not reached it yet
				continue
			}
			in := emptyQuorum(t, fate, revision)
			plane := choose(t, in).Plane
			for _, argument := range []bool{false, true} {
				r := Choose(plane, argument)
				steps := plane.Decision().Steps
				saves := plane.Decision().HasOn("cp1", decision.Is[decision.Save])
				rejoins := plane.Decision().HasOn("cp1", decision.Is[decision.GiveUp])
				if _, advised := RestoreWithout(plane); advised {
					t.Errorf("%s: the next step is recover again, which would print the same steps", fate)
				}
				if r.Kind != Manual || !saves || !rejoins {
					t.Errorf("%s next to revision %d: %s, with the steps %v: %s", fate, revision, r.Kind, steps, plane.Verdict.Message)
				}
			}
		}
	}
}

// Younger data alone does not show an empty start: members join one by one, and are restored.
func TestOlderMemberRejoins(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(first, other *topology.Report){
		"it has run next to them": func(first, _ *topology.Report) { first.Data.Written = &topologytest.Noon },
		"they have removed it":    func(first, other *topology.Report) { other.Data.Removed = []string{first.Data.MemberID} },
		"their files were copied": func(_, other *topology.Report) { other.Data.FirstSegment = false },
		"they were restored":      func(_, other *topology.Report) { other.Data.ConsistentIndex = 1000 },
	} {
		in := emptyQuorum(t, "bad page", 90000)
		for _, a := range in.Answers[1:] {
			change(in.Answers[0].Report, a.Report)
		}
		if r := choose(t, in); r.Kind != Rejoin {
			t.Errorf("%s: %s: %s", name, r.Kind, r.Plane.Verdict.Message)
		}
	}
}

// All members have started empty next to their moved data. After the first write, the user has to choose.
func TestMovedOnAllMembers(t *testing.T) {
	t.Parallel()
	for revision, want := range map[int64]Kind{1: Restore, 30: Manual, 90000: Manual} {
		in := emptyQuorum(t, "moved away", revision)
		first, second := in.Answers[0].Report, in.Answers[1].Report
		first.Data.Began, first.Data.Revision, first.Data.HighestRevision = second.Data.Began, revision, revision
		first.Data.FirstSegment, first.Data.Others[0].MemberID = true, first.Data.MemberID
		first.Data.ConsistentIndex, first.Health.Revision = second.Data.ConsistentIndex, revision
		if r := choose(t, in); r.Kind != want || !strings.Contains(r.Plane.Verdict.Message, "etcd.old") {
			t.Errorf("at revision %d: %s: %s", revision, r.Kind, r.Plane.Verdict.Message)
		}
	}
}

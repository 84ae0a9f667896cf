package remedy

import (
	"slices"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestRemovedMember checks that the rejoin of a removed member needs no consent only if the quorum has all its writes.
func TestRemovedMember(t *testing.T) {
	t.Parallel()
	type reports struct{ first, removed *topology.Report }
	for name, tc := range map[string]struct {
		size   int
		change func(reports)
		want   []Risk
	}{
		"only behind":          {3, func(reports) {}, nil},
		"knows of its removal": {3, func(r reports) { r.removed.Data.Removed = []string{"a2"} }, nil},
		"uncommitted entries":  {3, func(r reports) { r.removed.Data.Log.LastIndex = 990 }, nil},
		"between two crashes": {3, func(r reports) {
			r.removed.Data.InUse, r.removed.Data.Log = true, nil
			r.removed.Health = topology.Health{Error: "deadline exceeded", Reason: reason.NoAnswer}
		}, nil},
		"one of two, which knows of its removal": {2, func(r reports) {
			r.removed.Data.Removed, r.removed.Data.Members = []string{"a2"}, r.first.Data.Members
		}, nil},

		"one of two, or the other one was forced": {2, func(reports) {}, []Risk{Divergent}},
		"was forced":                             {3, func(r reports) { r.removed.Data.Removed = []string{"a1", "a3"} }, []Risk{Divergent}},
		"the others were forced, and have grown": {3, func(r reports) { r.removed.Data.Members[2].ID = "b3" }, []Risk{Divergent}},
		"later commit":                           {3, func(r reports) { r.removed.Data.Log = &topology.Log{LastTerm: 4, LastIndex: 951, Commit: 951} }, []Risk{Divergent}},
		"later term":                             {3, func(r reports) { r.removed.Data.Log.LastTerm = 5 }, []Risk{Divergent}},
		"higher revision":                        {3, func(r reports) { r.removed.Data.Revision, r.removed.Data.ConsistentIndex = 48215, 900 }, []Risk{Loss}},
		"other revision at the same entry":       {3, func(r reports) { r.removed.Data.Revision = 48000 }, []Risk{Divergent}},
		"other cluster":                          {3, func(r reports) { r.removed.Data.ClusterID = "c0" }, []Risk{Divergent}},
		"the others were restored with their IDs": {3, func(r reports) {
			r.removed.Data.Written, r.first.Data.Began = new(topologytest.Noon.Add(-time.Hour)), new(topologytest.Noon.Add(-time.Minute))
		}, []Risk{Divergent}},
	} {
		in := topologytest.Situation(t, tc.size, "cp2 voted out")
		tc.change(reports{in.Answers[0].Report, in.Answers[1].Report})

		if r := choose(t, in); r.Kind != Rejoin || !slices.Equal(r.Risks, tc.want) {
			t.Errorf("%s: %s with the risks %v, want a rejoin with %v: %s", name, r.Kind, r.Risks, tc.want, r.Plane.Verdict.Message)
		}
	}
}

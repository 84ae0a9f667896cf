package remedy

import (
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestCompactionOfSomeMembers checks that a compaction leaves out only members that are down or excluded, and names them.
func TestCompactionOfSomeMembers(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		others        string
		exclude, left []string
		want          Kind
	}{
		{others: "all well", want: Compact},
		{others: "cp2 cp3 not asked, no API", want: Manual},
		{others: "cp3 not asked, no API", want: Manual},
		{others: "cp3 not asked", want: Manual},
		{others: "cp3 without a login", want: Manual},
		{others: "cp3 not asked, no API", exclude: []string{"cp3"}, want: Compact, left: []string{"cp3"}},
		{others: "cp3 off", want: Compact, left: []string{"cp3"}},
		{others: "cp3 off, two networks, no API", want: Compact, left: []string{"cp3"}},
		{others: "cp3 stopped", want: Compact, left: []string{"cp3"}},
		{others: "cp3 empty", want: Compact},
		{others: "cp3 never started", want: Compact},
	} {
		plane, err := topology.New(topologytest.Situation(t, 3, "cp1 cp2 cp3 full, "+tc.others), topology.Choice{Exclude: tc.exclude})
		kit.Must(t, err)

		r := Choose(plane, false)
		if r.Kind != tc.want {
			t.Errorf("%s: got %s, want %s: %s", tc.others, r.Kind, tc.want, plane.Verdict.Message)
		}
		if left := r.NotDefragmented(); r.Kind == Compact && !slices.Equal(left, tc.left) {
			t.Errorf("%s: it leaves out %v, want %v", tc.others, left, tc.left)
		}
	}
}

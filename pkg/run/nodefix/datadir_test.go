package nodefix

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Data that was restored by hand must not start next to the other members of the old data.
func TestChooseData(t *testing.T) {
	t.Parallel()
	restored := evidence.Source{Name: "/restored", Members: make([]schema.Member, 1), ConsistentIndex: 1}
	for members, want := range map[int]string{1: "/restored", 3: ""} {
		old := evidence.Source{Name: "/old", Members: make([]schema.Member, members), ConsistentIndex: 900}
		if got, err := chooseData([]evidence.Source{restored, old}); got != want || (err != nil) != (want == "") {
			t.Errorf("%d members: got %q, %v", members, got, err)
		}
	}
}

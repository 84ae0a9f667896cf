package object

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestManyChanges checks that a diff lists the objects whose fields it does not keep.
func TestManyChanges(t *testing.T) {
	t.Parallel()
	var d diffReport
	for range maxFields + 1 {
		kit.Must(t, d.add(kubediff.Change{Fields: []kubediff.Field{{Path: "data"}}}))
	}
	last := d.Changes[maxFields-1:]
	if len(last) != 2 || last[0].dropped || len(last[0].fields) != 1 || !last[1].dropped || last[1].fields != nil {
		t.Errorf("the last changes are %+v", last)
	}
}

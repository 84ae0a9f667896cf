package nodeprune

import (
	"os"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The copies that recover has kept are removed, unless the user names a run. Directories with similar names stay.
func TestCopies(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	run := h.run(t, 1, noderun.ModeManifest, "etcd", "etcd-1", journal.Complete)
	copies := []string{"runs/kept-20261121T120000Z-4f2a", "runs/kept-20261122T120000Z-4f2a" + removed}
	for _, dir := range append([]string{"runs/kept-by-hand"}, copies...) {
		h.data(t, dir)
	}

	if removable, _ := h.find(t, "etcd-1", false, run); len(removable) > 0 {
		t.Errorf("with the name of a run: %q", removable)
	}
	if removable, _ := h.find(t, "etcd-1", false); !slices.Equal(removable, copies) {
		t.Errorf("got %q, want %q", removable, copies)
	}

	items, err := Find(Request{Folder: h.path("runs")})
	kit.Must(t, err)
	for _, item := range items {
		kit.Must(t, Remove(item))
	}
	left, err := os.ReadDir(h.path("runs"))
	if err != nil || len(left) != 2 || left[1].Name() != "kept-by-hand" {
		t.Errorf("left: %v, %v", left, err)
	}
}

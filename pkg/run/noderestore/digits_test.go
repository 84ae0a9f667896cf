package noderestore

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestDigitsByData checks that the clock only gives 16 digits to the data of Kubernetes, and that a note explains the
// limit for other data.
func TestDigitsByData(t *testing.T) {
	t.Parallel()
	for root, short := range map[string]bool{"": false, "/gateway": true} {
		w := newWorld(t, "kubeadm-1.37.yaml", single)
		w.snapshot = w.path("/root/other.db")
		kit.Must(t, fixture.Write(w.snapshot, fixture.Options{Root: root, Keys: 60, Bytes: 100_000}))
		plan := w.plan(t, noderun.ModeManifest)
		noted := slices.ContainsFunc(plan.Notes, func(note string) bool { return strings.Contains(note, "14 digits") })
		if d := plan.Decision; !d.Proof.Floor || (d.Revision < revision.ShortEnd) != short || noted != short {
			t.Errorf("keys below %q: %+v, %q", root, d.Proof, plan.Notes)
		}
	}
}

// The note about the digits is only routine if the revision of each present voter is known.
func TestDigitsAfterRestore(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "other.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Root: "/gateway", Keys: 60, Bytes: 100_000}))
	for want, old := range map[int][]Voter{0: {{"a1", "cp1"}}, 1: {{"a1", "cp1"}, {"a2", "cp2"}}} {
		d, err := Decide(t.Context(), &snapshot.Input{Path: file}, Basis{
			InitialCluster: "cp1=https://127.0.0.1:2380", Now: time.Now(),
			Old: old, Seen: []revision.Evidence{{Source: "status", Revision: 1000, MemberID: 0xa1}},
		})
		kit.Must(t, err)
		marked, notes := d.Routine, d.Notes
		if len(marked.Warnings(notes, true)) != want || len(marked.Warnings(notes, false)) != 2 {
			t.Errorf("voters %v: of %q, these are routine: %+v", old, notes, marked)
		}
	}
}

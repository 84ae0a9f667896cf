package noderestore

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/revision"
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
		plan := w.plan(t, ModeManifest)
		noted := slices.ContainsFunc(plan.Notes, func(note string) bool { return strings.Contains(note, "14 digits") })
		if d := plan.Decision; !d.Proof.Floor || (d.Revision < revision.ShortEnd) != short || noted != short {
			t.Errorf("keys below %q: %+v, %q", root, d.Proof, plan.Notes)
		}
	}
}

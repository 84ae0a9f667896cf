//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// If the cluster is down, a node disables its control plane before it has the snapshot. The checks of the snapshot still
// come before the new data, and a run that is interrupted before their end rolls back.
func TestSnapshotArrivesLater(t *testing.T) {
	const upload = "/root/upload.db"
	s := setUp(t, lab.Options{})
	job := node("restore", planFile, "--snapshot", upload, "--yes", "--or-resume", "--settings", `{"StopFirst": true}`)
	plan := func(t *testing.T) {
		s.save(t)
		s.node.Shell(t, `rm -f "$1"; `+plugin+` node plan "$2" -o json >"$3"`, upload, snapshot, planFile)
	}

	step(t, "intact", func(t *testing.T) {
		plan(t)
		r := s.node.RunHeld(t, "intent:stage/snapshot", func() {
			if manifests := s.node.Manifests(t); len(manifests) > 0 {
				t.Errorf("%d manifests are still enabled", len(manifests))
			}
			s.node.Must(t, "cp", snapshot, upload)
		}, job...)
		requireCode(t, done, r)
		s.requireRestored(t)
	})

	step(t, "damaged", func(t *testing.T) {
		plan(t)
		r := s.node.RunHeld(t, "intent:stage/snapshot", func() {
			s.node.Shell(t, `head -c 100000 "$1" >"$2"`, snapshot, upload)
		}, job...)
		requireCode(t, rolledBack, r)
		if !strings.Contains(r.Stderr, "SnapshotIntegrity") {
			t.Errorf("no preflight check has found the damage:\n%s", r.Stderr)
		}
		s.requireOld(t)
	})

	step(t, "power fails during the wait", func(t *testing.T) {
		plan(t)
		s.node.PowerOffAt(t, "intent:stage/snapshot", job...)
		s.node.PowerOn(t)
		s.node.Must(t, "cp", snapshot, upload)
		requireCode(t, rolledBack, s.run(t, "resume"))
		s.requireOld(t)
	})

	step(t, "power fails after the checks", func(t *testing.T) {
		plan(t)
		s.node.Shell(t, `cp "$1" "$2" && sync`, snapshot, upload)
		s.node.PowerOffAt(t, "done:stage/snapshot", job...)
		s.node.PowerOn(t)
		s.resume(t)
	})
}

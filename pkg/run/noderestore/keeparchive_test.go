package noderestore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The archivers may continue the archive only if the snapshot is from the same cluster, and not if the node
// now runs a copy of another cluster.
func TestKeepArchive(t *testing.T) {
	t.Parallel()
	for severity, want := range map[preflight.Severity]bool{preflight.OK: true, preflight.Warning: false, preflight.Skipped: false} {
		spool := t.TempDir()
		m := &machine{plan: &Plan{Checks: &preflight.Report{Results: []preflight.Result{{Check: "SnapshotOrigin", Severity: severity}}}}}
		kit.Must(t, m.keepArchive(spool), m.keepArchive(filepath.Join(spool, "missing")))
		if _, err := os.Stat(filepath.Join(spool, inventory.KnownFile)); (err == nil) != want {
			t.Errorf("%s: %v", severity, err)
		}
	}
}

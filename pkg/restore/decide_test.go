package restore_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestDecide checks that Run uses the same revisions as Decide returns for the same snapshot.
func TestDecide(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	j := job{Snapshot: filepath.Join(dir, "snapshot.db"), InitialCluster: "m1=http://h1:2380"}
	kit.Must(t, fixture.Write(j.Snapshot, fixture.Options{Keys: 60, Bytes: 100_000}))
	cfg, err := j.config()
	kit.Must(t, err)
	file, err := snapshot.OpenContext(t.Context(), j.Snapshot)
	kit.Must(t, err)
	defer file.Close()
	decided, err := restore.Decide(file, cfg, time.Now())
	kit.Must(t, err)
	cfg.Targets = []restore.Target{{Member: "m1", DataDir: filepath.Join(dir, "m1")}}
	done, err := restore.Run(t.Context(), cfg)
	kit.Must(t, err)
	if d := cmp.Diff(decided.Revision, done.Revision); d != "" || done.Revision.Restored == 0 {
		t.Errorf("the restore differs from the decision, to %d:\n%s", done.Revision.Restored, d)
	}
}

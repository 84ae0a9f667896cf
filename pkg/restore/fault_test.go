package restore_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestFaultInTransaction truncates a mapped file before each transaction: the snapshot, or the new database. The restore
// must return, and leave nothing if it fails.
func TestFaultInTransaction(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	for name, tc := range map[string]struct{ compact, ofSnapshot bool }{
		"snapshot, compact": {true, true},
		"database, compact": {true, false},
		"database":          {false, false},
	} {
		for at, commits := 1, 1; at <= commits; at++ {
			out := t.TempDir()
			j := job{Snapshot: filepath.Join(t.TempDir(), "snapshot.db"), InitialCluster: "m1=http://h1:2380"}
			kit.Must(t, fixture.Write(j.Snapshot, fixture.Options{Keys: 60, Bytes: 100_000}))
			cfg, err := j.config()
			kit.Must(t, err)
			cfg.Compact = tc.compact
			cfg.Targets = []restore.Target{{Member: "m1", DataDir: filepath.Join(out, "m1")}}

			seen := 0
			cfg.FS.Boundary = func(step, path string) {
				if step != "commit" {
					return
				}
				if tc.ofSnapshot {
					path = j.Snapshot
				}
				if seen++; seen == at {
					commits++
					_ = os.Truncate(path, 0) // otherwise the restore succeeds
				}
			}

			_, err = restore.Run(t.Context(), cfg)
			left, _ := os.ReadDir(out)
			if cut := seen >= at; (err != nil) != cut || (len(left) == 0) != cut {
				t.Errorf("%s, transaction %d: %v, and the files %v", name, at, err, left)
			}
		}
	}
}

package restore

import (
	"fmt"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestBatches checks that no entry is lost between two transactions of a compacting restore.
func TestBatches(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ entries, size, commits int }{
		{batchEntries, 1, 1}, {batchEntries + 1, 1, 2}, {2, batchBytes / 2, 1}, {3, batchBytes / 2, 2},
	} {
		db, err := openDB(filepath.Join(t.TempDir(), "db"))
		kit.Must(t, err)
		commits, entries := 0, 0
		w := &batchWriter{db: &database{bolt: db, fs: durable.FS{Boundary: func(_, _ string) { commits++ }}}}
		for i := range tc.entries {
			kit.Must(t, w.put("key", fmt.Appendf(nil, "%08d", i), make([]byte, tc.size)))
		}
		kit.Must(t, w.commit(), db.View(func(tx *bbolt.Tx) error {
			entries = tx.Bucket([]byte("key")).Stats().KeyN
			return nil
		}), db.Close())
		if entries != tc.entries || commits != tc.commits {
			t.Errorf("%+v: %d entries in %d transactions", tc, entries, commits)
		}
	}
}

package archiver_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestArchiveIsPartlyDeleted deletes the large objects of an archive, as a user who needs space may do.
func TestArchiveIsPartlyDeleted(t *testing.T) {
	t.Parallel()
	for name, pattern := range map[string]string{"timelines": "2*", "snapshots": "2*/*/snapshot"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
			c.Start(t)
			dir := t.TempDir()
			a := open(t, dir, newKey(t))
			w, stop := follow(t, c, a, t.TempDir())
			w.until("a base", func() bool { return len(w.bases) == 1 })

			paths, err := filepath.Glob(filepath.Join(dir, pattern))
			kit.Must(t, err)
			kit.Must(t, os.Rename(paths[0], filepath.Join(t.TempDir(), "deleted")))
			w.until("another base", func() bool { return len(w.bases) == 2 })
			last := write(t, c, "after", 3)
			w.until("the last revision", func() bool { return w.archived >= last })
			stop()
			requireState(t, c, a, last)
		})
	}
}

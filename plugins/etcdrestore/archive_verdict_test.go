package etcdrestore_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestArchiveStatusOfDamage checks the exit code of archive status after a deletion, and that the restore test comes from
// the archive.
func TestArchiveStatusOfDamage(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		pattern string // the first match is deleted
		code    int
		text    string
	}{
		"the record of a test":        {"drills/*", 0, "no restore test is recorded"},
		"a segment of an earlier day": {"2*/*2-2*/0*", 0, "a restore test passed"},
		"a segment of the last day":   {"2*/*4-2*/0*", 5, "the newest state cannot be restored"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := archivetest.New(t, archive.Key{}, time.Now().Add(-time.Hour))
			c.Put("key", []byte("first"))
			for range 2 {
				c.Base()
				for range 2 {
					c.Now = c.Now.Add(time.Second)
					c.Put("key", []byte("later"))
					c.Cut()
				}
			}
			kit.Must(t, c.Archive.NoteDrill(t.Context(), c.Now))

			paths, err := filepath.Glob(filepath.Join(c.Dir, tc.pattern))
			kit.Must(t, err)
			kit.Must(t, os.Remove(paths[0]))
			got := run(t, "archive", "status", c.Dir)
			offersRestore := strings.Contains(got.out, "To restore the newest state")
			if got.code != tc.code || !strings.Contains(got.out, tc.text) || offersRestore != (tc.code == 0) {
				t.Errorf("%+v", got)
			}
		})
	}
}

// TestArchiveStatusWithoutSnapshot checks the exit code if no state at all can be restored.
func TestArchiveStatusWithoutSnapshot(t *testing.T) {
	t.Parallel()
	for pattern, code := range map[string]int{"2*/*/snapshot": 5, "2*/*/base": 4, "2*": 4, "*": 4} {
		c := archivetest.New(t, archive.Key{}, time.Now().Add(-time.Hour))
		c.Put("key", []byte("first"))
		c.Base()
		paths, err := filepath.Glob(filepath.Join(c.Dir, pattern))
		kit.Must(t, err)
		for _, path := range paths {
			kit.Must(t, os.RemoveAll(path))
		}

		if got := run(t, "archive", "status", c.Dir); got.code != code {
			t.Errorf("%s: %+v", pattern, got)
		}
	}
}

package restore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestGuard checks that a panic of bbolt is only reported as damage if the file is damaged.
func TestGuard(t *testing.T) {
	t.Parallel()
	make := func() string {
		path := filepath.Join(t.TempDir(), "db")
		db, err := bbolt.Open(path, 0o600, nil)
		kit.Must(t, err)
		err = db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucket([]byte("key"))
			if err != nil {
				return err
			}
			return b.Put([]byte("a"), []byte("b"))
		})
		kit.Must(t, err, db.Close())
		return path
	}
	intact, damaged := make(), make()
	file, err := os.OpenFile(damaged, os.O_WRONLY, 0)
	kit.Must(t, err)
	for page := range int64(8) { // overwrite all pages except the meta pages
		if page > 1 {
			_, err = file.WriteAt([]byte("not a page of bbolt"), page*int64(os.Getpagesize()))
			kit.Must(t, err)
		}
	}
	kit.Must(t, file.Close())
	for path, blamed := range map[string]bool{intact: false, damaged: true} {
		err := guard(path, func() error { panic("page 3: unexpected page type") })
		if err == nil || errors.Is(err, snapshot.ErrCorrupt) != blamed {
			t.Errorf("damaged: %t, %v", blamed, err)
		}
	}
}

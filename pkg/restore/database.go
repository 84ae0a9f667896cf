package restore

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

// database is a database that is open for writing.
type database struct {
	bolt     *bbolt.DB
	fs       durable.FS
	panicked bool // bbolt may still hold its lock for writers
}

// withDatabase calls use with the database at path. After a panic of bbolt, the database stays open until the process
// ends, because Close would wait forever for the lock of the interrupted transaction.
func (c *Config) withDatabase(path string, use func(*database) error) error {
	db := &database{fs: c.FS}
	err := guard(path, func() (err error) {
		db.bolt, err = openDB(path)
		return err
	})
	if err != nil {
		return err
	}

	err = use(db)
	if db.panicked {
		return err
	}
	return errors.Join(err, db.bolt.Close())
}

// update calls change in a transaction, and commits it.
func (db *database) update(change func(*bbolt.Tx) error) error {
	path := db.bolt.Path()
	db.fs.At("commit", path)
	return guard(path, func() error {
		db.panicked = true // unless Update returns
		err := db.bolt.Update(change)
		db.panicked = false
		return err
	})
}

// openDB opens a database that no other process uses yet. It does not sync, because the finished file is
// synced at the end. It uses a free list of the type array, because that always selects the first free page,
// so that the databases of members that are restored on different hosts are identical.
func openDB(path string) (*bbolt.DB, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{
		NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bbolt.FreelistArrayType,
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	db.AllocSize = os.Getpagesize() // grow by the necessary size, not by 16 MiB
	return db, nil
}

// guard calls fn, and converts panics of bbolt to errors. bbolt panics if the file is damaged, but also if
// the disk fails or the file becomes shorter. So guard only returns ErrCorrupt if a scan finds damage.
func guard(path string, fn func() error) (err error) {
	old := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(old)
		if r := recover(); r != nil {
			err = fmt.Errorf("bbolt cannot work with %s: %v", path, r)
			if damage := scan(path); boltfile.IsDamage(damage) {
				err = fmt.Errorf("%w: %w: %w", snapshot.ErrCorrupt, err, damage)
			}
		}
	}()
	return fn()
}

// scan reads all buckets of a database, and returns an error if it is damaged.
func scan(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil {
		return err
	}

	db, err := boltfile.New(file, info.Size())
	if err != nil {
		return err
	}
	defer db.Close()

	buckets, err := db.Buckets()
	for _, b := range buckets {
		if err == nil {
			err = db.Walk(b, func(_, _ []byte) error { return nil })
		}
	}
	return err
}

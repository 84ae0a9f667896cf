package restore

import (
	"context"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

const (
	batchBytes   = 4 << 20 // size of the keys and values in one transaction, to limit memory
	fillPercent  = 0.9     // same as in etcd's key bucket
	batchEntries = 20_000  // maximum number of entries in one transaction
)

// compact writes a new database to path. It contains the live records of f, with all edits applied. Its pages
// have the order of their keys, none is free, and the free list is stored in the file, so that etcd does not
// need to read all pages when it starts.
func (c *Config) compact(ctx context.Context, f *snapshot.File, path string, d decision) error {
	c.FS.At("create", path)
	return c.withDatabase(path, func(db *database) error {
		db.bolt.AllocSize = 16 << 20

		w := &batchWriter{db: db, data: make([]byte, 0, 2*batchBytes)}
		if err := f.Entries(w.put); err != nil {
			return err
		}
		if err := f.Live(ctx, d.restored(), c.Progress, func(k, v []byte) error { return w.put(schema.KeyBucket, k, v) }); err != nil {
			return err
		}
		if err := w.commit(); err != nil {
			return err
		}

		db.bolt.NoFreelistSync = false
		if err := db.update(createBuckets); err != nil {
			return err
		}

		for _, edits := range c.edits() {
			if err := db.apply(edits, d); err != nil {
				return err
			}
		}
		return nil
	})
}

// createBuckets creates the buckets that have no entries.
func createBuckets(tx *bbolt.Tx) error {
	for _, name := range []string{
		schema.KeyBucket, schema.MetaBucket, schema.LeaseBucket, schema.AlarmBucket, schema.ClusterBucket,
		schema.AuthBucket, schema.AuthUsersBucket, schema.AuthRolesBucket,
	} {
		if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
			return err
		}
	}
	return nil
}

// batchWriter writes entries in transactions of limited size. A transaction only contains entries of one
// bucket, because bbolt writes several buckets in random order, and the databases of members that are
// restored on different hosts must be identical.
type batchWriter struct {
	db      *database
	bucket  string
	entries []entry // of the next transaction
	data    []byte  // copies of their keys and values
}

type entry struct{ key, value []byte }

// put adds an entry. It copies k and v, because they point into the mapped snapshot: if that becomes unreadable, the
// fault must occur here, and not in a transaction.
func (w *batchWriter) put(bucket string, k, v []byte) error {
	if bucket != w.bucket {
		if err := w.commit(); err != nil {
			return err
		}
		w.bucket = bucket
	}

	w.entries = append(w.entries, entry{w.store(k), w.store(v)})
	if len(w.data) >= batchBytes || len(w.entries) >= batchEntries {
		return w.commit()
	}
	return nil
}

// store returns a copy of b, which is valid until the next commit.
func (w *batchWriter) store(b []byte) []byte {
	start := len(w.data)
	w.data = append(w.data, b...)
	return w.data[start:]
}

// commit writes the entries in one transaction.
func (w *batchWriter) commit() error {
	if len(w.entries) == 0 {
		return nil
	}

	err := w.db.update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists([]byte(w.bucket))
		if err != nil {
			return err
		}
		b.FillPercent = fillPercent
		for _, e := range w.entries {
			if err := b.Put(e.key, e.value); err != nil {
				return err
			}
		}
		return nil
	})
	w.entries = w.entries[:0]
	w.data = w.data[:0]
	return err
}

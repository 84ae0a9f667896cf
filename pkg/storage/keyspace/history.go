package keyspace

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Change is one record of the key bucket.
type Change struct {
	schema.KeyValue // its slices are only valid during the call of visit
	Rev             schema.Revision
	Size            int64 // bytes in the database, including the revision key
	Live            bool  // a server returns this change for its key at the requested revision
}

// History visits every record, from the last to the first, and marks those that are live at the revision at;
// 0: the current one. It needs at most 16 bytes of memory per key, and does not read the content of large
// values.
//
// An earlier revision bump leaves a record without a key, which is never live.
func (v *View) History(ctx context.Context, at int64, p Progress, visit func(Change) error) error {
	at, err := v.Resolve(at)
	if err != nil {
		return err
	}

	progress, done := start(p, "reading", v.db.Size())
	defer done()

	seen := NewKeySet()
	return v.records(ctx, boltfile.Scan{Reverse: true, Progress: progress}, func(r record) error {
		kv, err := schema.ParseKeyValue(r.value)
		if err != nil {
			return fmt.Errorf("revision %d_%d: %w", r.rev.Main, r.rev.Sub, err)
		}

		last := r.rev.Main <= at && len(kv.Key) > 0 && seen.Add(kv.Key)
		return visit(Change{
			KeyValue: kv,
			Rev:      r.rev,
			Size:     int64(len(r.key) + len(r.value)),
			Live:     last && !r.rev.Tombstone,
		})
	})
}

// After visits all records above a revision, in order, with their values as stored.
func (v *View) After(ctx context.Context, revision int64, visit func(schema.Revision, []byte) error) error {
	return v.records(ctx, boltfile.Scan{}, func(r record) error {
		if r.rev.Main <= revision {
			return nil
		}
		return visit(r.rev, r.value)
	})
}

// Resolve returns the revision that at specifies: 0 is the current one. If the state at that revision is not
// known, it returns ErrCompacted or ErrFuture.
func (v *View) Resolve(at int64) (int64, error) {
	current := v.Revision()
	compacted := v.Compacted()
	switch {
	case at < 0:
		return 0, fmt.Errorf("%w: %d", schema.ErrMalformed, at)
	case at == 0:
		return current, nil
	case at < compacted:
		return 0, fmt.Errorf("%w: %d is below %d", ErrCompacted, at, compacted)
	case at > current:
		return 0, fmt.Errorf("%w: %d is above %d", ErrFuture, at, current)
	}
	return at, nil
}

// Read passes the change at rev to visit, which must copy what it keeps. found reports whether there is such
// a change.
func (v *View) Read(rev schema.Revision, visit func(schema.KeyValue) error) (found bool, err error) {
	if !v.hasKey {
		return false, nil
	}

	var failed error // the error of visit, which Guard must not take for an error of the database
	err = v.db.Guard(func() error {
		b, there, err := v.db.Get(v.key, rev.Key())
		if err != nil {
			return err
		}
		if !there {
			return nil
		}

		found = true
		kv, err := schema.ParseKeyValue(b)
		if err != nil {
			return fmt.Errorf("revision %d_%d: %w", rev.Main, rev.Sub, err)
		}
		failed = visit(kv)
		return nil
	})

	if err == nil {
		err = failed
	}
	return found, err
}

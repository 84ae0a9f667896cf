package keyspace

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Live visits, ordered by revision, the records that remain after a compaction at the revision at, which must
// not be below the current one: the last change of every key that is not deleted. It reads the database
// twice, the first time from the end to find these records. It needs at most 16 bytes of memory per key and
// one bit per record.
//
// Deletes at the revision at itself remain, as in etcd: a watch may begin there, and would otherwise miss
// them.
//
// The record without a key that an earlier revision bump has left is omitted, because it only served to raise
// the revision.
func (v *View) Live(ctx context.Context, at int64, p Progress, visit func(key, value []byte) error) error {
	var removed ordinals
	seen := NewKeySet()
	err := v.records(ctx, boltfile.Scan{Reverse: true}, func(r record) error {
		kv, err := schema.ParseKeyValue(r.value)
		if err != nil {
			return fmt.Errorf("revision %d_%d: %w", r.rev.Main, r.rev.Sub, err)
		}
		deletedBefore := r.rev.Tombstone && r.rev.Main < at
		removed.push(len(kv.Key) == 0 || !seen.Add(kv.Key) || deletedBefore)
		return nil
	})
	if err != nil {
		return err
	}

	progress, done := start(p, "compacting", v.db.Size())
	defer done()
	n := 0
	return v.records(ctx, boltfile.Scan{Progress: progress}, func(r record) error {
		n++
		if removed.has(n - 1) {
			return nil
		}
		return visit(r.key, r.value)
	})
}

// Any reports whether match returns true for any change. It calls match in the order of revisions, and stops
// at the first match. match must copy the slices that it keeps.
func (v *View) Any(ctx context.Context, match func(schema.KeyValue) bool) (bool, error) {
	err := v.records(ctx, boltfile.Scan{}, func(r record) error {
		kv, err := schema.ParseKeyValue(r.value)
		if err != nil {
			return fmt.Errorf("revision %d_%d: %w", r.rev.Main, r.rev.Sub, err)
		}
		if match(kv) {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return true, nil
	}
	return false, err
}

// First returns the oldest value of key, or false if it is not among the first most records. It is meant for
// keys that are written when a cluster is created. Records are ordered by revision, so that finding any other
// key means reading all records.
func (v *View) First(ctx context.Context, key []byte, most int) ([]byte, bool, error) {
	var value []byte
	n := 0
	found := false
	err := v.records(ctx, boltfile.Scan{}, func(r record) error {
		kv, err := schema.ParseKeyValue(r.value)
		if err != nil {
			return fmt.Errorf("revision %d_%d: %w", r.rev.Main, r.rev.Sub, err)
		}

		if !r.rev.Tombstone && bytes.Equal(kv.Key, key) {
			value = bytes.Clone(kv.Value)
			found = true
			return errEnough
		}

		n++
		if n == most {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, false, err
	}
	return value, found, nil
}

package keyspace

import (
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// raiseTo writes what "etcdutl snapshot restore" writes with --bump-revision.
func raiseTo(t *testing.T, path string, revisions ...int64) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Update(func(tx *bbolt.Tx) error {
		for _, rev := range revisions {
			at := schema.Revision{Main: rev}.Key()
			if err := tx.Bucket([]byte(schema.KeyBucket)).Put(at, nil); err != nil {
				return err
			}
			if err := tx.Bucket([]byte(schema.MetaBucket)).Put([]byte(schema.ScheduledCompactKey), at); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// TestRaisedFrom checks that RaisedFrom distinguishes a raised revision from one that a server has written.
func TestRaisedFrom(t *testing.T) {
	t.Parallel()
	write := func(kv mvcc.KV) { kv.Put([]byte("a"), []byte("b"), lease.NoLease) }
	remove := func(kv mvcc.KV) { kv.DeleteRange([]byte("a"), nil) }
	type steps []func(mvcc.KV)
	for name, tc := range map[string]struct {
		before steps
		raised []int64
		after  steps // on a server that starts with the result
		want   int64
	}{
		"not raised":              {steps{write, write}, nil, nil, 0},
		"raised":                  {steps{write, write}, []int64{1000}, nil, 3},
		"raised twice":            {steps{write, write}, []int64{1000, 2000}, nil, 3},
		"an empty database":       {nil, []int64{1000}, nil, 1},
		"the last delete is gone": {steps{write, remove, func(kv mvcc.KV) { compact(t, kv, 3) }}, []int64{1000}, nil, 3},
		"a server has started":    {steps{write, write}, []int64{1000}, steps{}, 3},
		"a server has written":    {steps{write}, []int64{1000}, steps{write}, 0},
		"and compacted all of it": {steps{write}, []int64{1000}, steps{write, remove, func(kv mvcc.KV) { compact(t, kv, 1002) }}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "db")
			run := func(steps steps) {
				be := backend.NewDefaultBackend(zap.NewNop(), path)
				defer be.Close()
				kv := mvcc.NewStore(zap.NewNop(), be, &lease.FakeLessor{}, mvcc.StoreConfig{})
				defer kv.Close()
				for _, step := range steps {
					step(kv)
				}
			}
			run(tc.before)
			raiseTo(t, path, tc.raised...)
			if tc.after != nil {
				run(tc.after)
			}
			if v := view(t, path); v.RaisedFrom() != tc.want {
				t.Errorf("raised from %d to %d, want %d", v.RaisedFrom(), v.Revision(), tc.want)
			}
		})
	}
}

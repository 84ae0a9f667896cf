package snapshot_test

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// tiny returns a snapshot with pages of 1 KiB, small enough for a fuzzer, with a branch page and overflow
// pages.
func tiny(t testing.TB) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{PageSize: 1024, NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	db.AllocSize = 1024
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	return craft(t, seal(read(t, path)),
		record(t, 2, "/registry/a", "x"), record(t, 3, "b", string(make([]byte, 1500))), record(t, 4, "c", string(make([]byte, 900))),
		put{schema.KeyBucket, string(schema.Revision{Main: 5, Tombstone: true}.Key()), "\x0a\x01b"},
		put{schema.MetaBucket, schema.ConsistentIndexKey, string(schema.Index(9))},
		put{schema.MetaBucket, schema.FinishedCompactKey, string(schema.Revision{Main: 2}.Key())},
		put{schema.MetaBucket, schema.StorageVersionKey, "3.7.0"},
		put{schema.MembersBucket, "ab", `{"id":171,"peerURLs":["http://a:1"]}`},
		put{schema.LeaseBucket, "\x00\x00\x00\x00\x00\x00\x00\x07", "\x08\x07\x10\x3c"},
		put{schema.AlarmBucket, "\x08\x07\x10\x01", ""},
		put{schema.AuthBucket, schema.AuthEnabledKey, "\x00"},
		put{schema.ClusterBucket, schema.ClusterVersionKey, "3.7.0"},
	)
}

// record returns an entry with the first version of a key.
func record(t testing.TB, rev int64, key, value string) put {
	t.Helper()
	return put{schema.KeyBucket, string(schema.Revision{Main: rev}.Key()), marshal(t, &mvccpb.KeyValue{
		Key: []byte(key), Value: []byte(value), CreateRevision: rev, ModRevision: rev, Version: 1,
	})}
}

// FuzzOpen calls all functions that read a snapshot with arbitrary bytes. Each must return a result, or an
// error with a hint. If Verify accepts a file, all other functions must be able to read it.
func FuzzOpen(f *testing.F) {
	intact := tiny(f)
	f.Add(intact, true)
	f.Add(cut(intact), true)
	f.Add(intact, false)
	f.Add(intact[:len(intact)/2], true)
	f.Add(compressed(f, intact), false)
	f.Add(compressed(f, intact)[:100], false)
	f.Add([]byte("garbage"), false)
	path := filepath.Join(f.TempDir(), "snapshot.db")
	f.Fuzz(func(t *testing.T, b []byte, repair bool) {
		if repair {
			b = repaired(b)
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := snapshot.OpenContext(t.Context(), path)
		if err != nil {
			known(t, err)
			return
		}
		defer file.Close()
		report, err := file.Verify(t.Context(), nil)
		if err != nil {
			t.Fatalf("verify: %v", err) // Verify must report damage, not return an error
		}
		st, err := file.ReadStatus(t.Context(), snapshot.StatusOptions{Digest: true})
		if err != nil {
			known(t, err)
		}
		_, hashErr := file.HashKV(t.Context(), 0, nil)
		if hashErr != nil {
			known(t, hashErr)
		}
		structureErr := file.CheckStructure(t.Context(), nil)
		if structureErr != nil {
			known(t, structureErr)
		}
		if err := file.Entries(func(string, []byte, []byte) error { return nil }); err != nil {
			known(t, err)
		}
		if !report.OK() {
			return
		}
		if err != nil || hashErr != nil || structureErr != nil {
			t.Fatalf("verify passes it, but status: %v, hashkv: %v, structure: %v", err, hashErr, structureErr)
		}
		if st.SHA256 != report.SHA256 || st.Leases != report.Leases {
			t.Fatalf("status %+v, verify %+v", st, report)
		}
	})
}

// known checks that err is one of the errors that are allowed for arbitrary files.
func known(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, snapshot.ErrNotSnapshot) && !errors.Is(err, snapshot.ErrCorrupt) {
		t.Fatalf("%v", err)
	}
	if hint.Of(err) == "" {
		t.Fatalf("%v: no hint", err)
	}
}

// repaired corrects the constant fields and checksums of both meta pages, and the trailer, because the fuzzer
// could not guess them.
func repaired(b []byte) []byte {
	const pageSize = 1024
	b = slices.Clone(b)
	le := binary.LittleEndian
	for slot := 0; slot < 2 && (slot+1)*pageSize <= len(b); slot++ {
		page := b[slot*pageSize:]
		le.PutUint64(page, uint64(slot))
		le.PutUint16(page[8:], 4)
		meta := page[16:]
		le.PutUint32(meta, 0xED0CDAED)
		le.PutUint32(meta[4:], 2)
		le.PutUint32(meta[8:], pageSize)
		sum := fnv.New64a()
		sum.Write(meta[:56])
		le.PutUint64(meta[56:], sum.Sum64())
	}
	if snapshot.HasTrailer(int64(len(b))) {
		return seal(cut(b))
	}
	return b
}

// TestTinyIsIntact checks that the fuzzer starts with a valid file, and that repaired does not damage it.
func TestTinyIsIntact(t *testing.T) {
	t.Parallel()
	intact := tiny(t)
	for _, b := range [][]byte{intact, repaired(intact)} {
		report := verify(t, write(t, b))
		if report == nil || !report.OK() || report.Records != 4 || len(report.Findings) != 1 { // the alarm
			t.Errorf("%+v", report)
		}
	}
	if len(intact) > 32<<10 {
		t.Errorf("%d bytes are too many for a fuzzer", len(intact))
	}
}

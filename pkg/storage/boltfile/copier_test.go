package boltfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestValuesOutliveGet checks that later calls of Get do not change a value, whether its page was copied or mapped.
func TestValuesOutliveGet(t *testing.T) {
	t.Parallel()
	var want [][]byte
	for i := range 40 { // from 1 byte to more than maxCopy
		want = append(want, bytes.Repeat([]byte{byte(i)}, 1+3*i*i*i))
	}
	path := filepath.Join(t.TempDir(), "db")
	db := openBolt(t, path, form{pageSize: 4096})
	err := db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket([]byte("b"))
		for i := 0; i < len(want) && err == nil; i++ {
			err = b.Put([]byte{byte(i)}, want[i])
		}
		return err
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	f := open(t, path)
	b, _, err := f.Bucket("b")
	if err != nil {
		t.Fatal(err)
	}
	got := make([][]byte, len(want))
	for i := range want {
		if got[i], _, err = f.Get(b, []byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	for i := range want {
		if !bytes.Equal(got[i], want[i]) {
			t.Errorf("the value of %d bytes has changed", len(want[i]))
		}
	}
}

// TestBranchesAreReadOnce overwrites the branch pages after Get has read them. Get must still find all keys.
func TestBranchesAreReadOnce(t *testing.T) {
	t.Parallel()
	const keys, pageSize = 2000, 4096
	key := func(i int) []byte { return fmt.Appendf(nil, "%0200d", i) }
	path := filepath.Join(t.TempDir(), "db")
	db := openBolt(t, path, form{pageSize: pageSize})
	err := db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket([]byte("b"))
		for i := 0; i < keys && err == nil; i++ {
			err = b.Put(key(i), key(i))
		}
		return err
	})
	kit.Must(t, err, db.Close())

	f := open(t, path)
	b, _, err := f.Bucket("b")
	kit.Must(t, err)
	getAll := func() {
		for i := range keys {
			if value, _, err := f.Get(b, key(i)); err != nil || !bytes.Equal(value, key(i)) {
				t.Fatalf("key %d has the value %q: %v", i, value, err)
			}
		}
	}
	getAll()

	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	kit.Must(t, err)
	defer file.Close()
	overwritten := 0
	for id := range f.meta.Pages {
		if p, err := f.page(id); err == nil && p.flags == flagBranch && id != b.root {
			_, err = file.WriteAt(make([]byte, pageSize), int64(id)*pageSize)
			kit.Must(t, err)
			overwritten++
		}
	}
	if overwritten == 0 {
		t.Fatal("the tree has no branch pages below its root")
	}
	getAll()
}

func TestBranchCacheIsLimited(t *testing.T) {
	t.Parallel()
	var cache branchCache
	cache.add(page{id: 2, data: make([]byte, maxBranches)})
	cache.add(page{id: 3, data: make([]byte, 1)})
	for id, want := range map[uint64]bool{2: true, 3: false} {
		if _, found := cache.get(id); found != want {
			t.Errorf("page %d is in the cache: %v, want %v", id, found, want)
		}
	}
}

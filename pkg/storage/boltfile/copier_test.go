package boltfile

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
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

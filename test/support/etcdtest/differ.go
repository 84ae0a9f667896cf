package etcdtest

import (
	"errors"
	"fmt"
	"strings"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// ChangeData changes the newest value in the database of a stopped member.
func ChangeData(t T, path string) {
	t.Helper()
	ChangeValue(t, path, "")
}

// ChangeValue is like ChangeData, but only considers the keys with a prefix.
func ChangeValue(t T, path, prefix string) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatalf("%v", err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		keys := tx.Bucket([]byte("key"))
		revision, kv, err := newestValue(keys, prefix)
		if err != nil {
			return err
		}
		kv.Value = append(kv.Value, '!')
		changed, err := proto.Marshal(kv)
		if err != nil {
			return err
		}
		return keys.Put(append([]byte{}, revision...), changed)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatalf("%v", err)
	}
}

func newestValue(keys *bolt.Bucket, prefix string) ([]byte, *mvccpb.KeyValue, error) {
	at := keys.Cursor()
	for revision, value := at.Last(); revision != nil; revision, value = at.Prev() {
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			return nil, nil, err
		}
		tombstone := len(revision) > 17
		if !tombstone && strings.HasPrefix(string(kv.Key), prefix) {
			return revision, &kv, nil
		}
	}
	return nil, nil, fmt.Errorf("no key begins with %q", prefix)
}

package etcdtest

import (
	"errors"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// ChangeData changes the newest value in the database of a stopped member.
func ChangeData(t T, path string) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatalf("%v", err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		keys := tx.Bucket([]byte("key"))
		at := keys.Cursor()
		revision, value := at.Last()
		for len(revision) > 17 { // a tombstone
			revision, value = at.Prev()
		}
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			return err
		}
		kv.Value = append(kv.Value, '!')
		changed, err := proto.Marshal(&kv)
		if err != nil {
			return err
		}
		return keys.Put(append([]byte{}, revision...), changed)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatalf("%v", err)
	}
}

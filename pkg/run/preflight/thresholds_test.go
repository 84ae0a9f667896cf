package preflight_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestOriginOfLargeCluster covers a cluster in which kube-system got a label late. After the next compaction, its only
// record follows those of all older objects.
func TestOriginOfLargeCluster(t *testing.T) {
	t.Parallel()
	const other = "00000000-0000-0000-0000-000000000001"
	write := func(t *testing.T, path, id string) {
		var values []fixture.Value
		for i := range 25_000 {
			values = append(values, fixture.Value{Key: fmt.Sprint("/registry/pods/a/", i), Value: []byte("{}")})
		}
		values = append(values, fixture.Value{Key: "/registry/namespaces/kube-system", Value: []byte(stored(t, id))})
		kit.Must(t, os.Remove(path), fixture.Write(path, fixture.Options{Keys: 60, Bytes: 100_000, Also: values}))
	}
	try(t, "SnapshotOrigin", map[string]wrong{
		"its own snapshot": {change: func(t *testing.T, w *world) { write(t, w.snapshot, uid) }},
		"the snapshot of another cluster": {
			change: func(t *testing.T, w *world) { write(t, datadir.DBPath(w.node.Path("/var/lib/etcd")), other) },
			want:   fails("in the old data " + other),
			also:   []string{"EtcdStorage", "OldQuorum"}, // the database does not match the log
		},
		"the same while etcd writes": {
			change: func(t *testing.T, w *world) {
				path := datadir.DBPath(w.node.Path("/var/lib/etcd"))
				write(t, path, other)
				keepCommitting(t, path)
			},
			want: fails("in the old data " + other),
			also: []string{"EtcdStorage", "OldQuorum"},
		},
	})
}

// keepCommitting commits empty transactions to a database until the test ends.
func keepCommitting(t *testing.T, path string) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	kit.Must(t, err)
	ended := make(chan error)
	go func() {
		var err error
		for ; err == nil && t.Context().Err() == nil; time.Sleep(time.Millisecond) {
			err = db.Update(func(*bbolt.Tx) error { return nil })
		}
		ended <- err
	}()
	t.Cleanup(func() { kit.Must(t, <-ended, db.Close()) })
}

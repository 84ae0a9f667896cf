package kubeobject_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestManyForeignPrefixes checks that a summary counts the keys for which it has no row left.
func TestManyForeignPrefixes(t *testing.T) {
	t.Parallel()
	for prefixes, want := range map[int]int{50: 50, 60: 51} {
		o := fixture.Options{Keys: 600, Bytes: 500_000, UID: "1"}
		for i := range prefixes {
			o.Also = append(o.Also, fixture.Value{Key: fmt.Sprintf("/app%d/key", i), Value: []byte("x")})
		}
		path := filepath.Join(t.TempDir(), "snapshot.db")
		kit.Must(t, fixture.Write(path, o))
		ix, err := open(t, path, kubeobject.Options{})
		kit.Must(t, err)
		rows, keys := 0, 0
		for _, u := range ix.Usage {
			if u.Foreign {
				rows, keys = rows+1, keys+u.Objects
			}
		}
		if rows != want || keys != prefixes {
			t.Errorf("%d prefixes: %d keys in %d rows", prefixes, keys, rows)
		}
	}
}

// TestOldLease checks that a lease does not date a snapshot with many later changes.
func TestOldLease(t *testing.T) {
	t.Parallel()
	const lease = `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"cp1"},
		"spec":{"renewTime":"2026-12-18T03:00:07.000000Z"}}`
	first := []fixture.Value{{Key: "/registry/leases/kube-node-lease/cp1", Value: []byte(lease)}}
	for later, unknown := range map[int]bool{3000: false, 5000: true} {
		path := filepath.Join(t.TempDir(), "snapshot.db")
		kit.Must(t, fixture.Write(path, fixture.Options{Keys: later, Bytes: 4 << 20, Also: first}))
		f, err := snapshot.OpenContext(t.Context(), path)
		kit.Must(t, err)
		view, err := f.Keyspace()
		kit.Must(t, err)
		if got := kubeobject.LastSign(view); got.IsZero() != unknown {
			t.Errorf("with %d later keys: %s", later, got)
		}
		kit.Must(t, f.Close())
	}
}

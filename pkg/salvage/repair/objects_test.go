package repair

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func field(n protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), slices.Concat(parts...))
}

func object(metadata, content []byte) []byte {
	return slices.Concat([]byte("k8s\x00"), field(1), field(2, field(1, metadata), field(2, content)), field(3), field(4))
}

func TestFormOf(t *testing.T) {
	t.Parallel()
	name := field(1, []byte("web"))
	for i, c := range []struct {
		resource string
		value    []byte
		want     form
	}{
		{"pods", object(name, name), wellFormed},
		{"pods", object(name, name)[:12], malformed},
		{"pods", object(zeros[:3], name), malformed},
		{"pods", object(name, field(2, zeros[:])), malformed},
		{"pods", zeros[:9], malformed},
		{"secrets", object(name, field(2, zeros[:])), wellFormed},
		{"secrets", object(name, zeros[:]), malformed},
		{"secrets", []byte("k8s:enc:aescbc:v1:key:\x00\x01"), wellFormed},
		{"secrets", append([]byte("k8s:enc:aescbc:v1:key:"), zeros[:40]...), malformed},
		{"example.com/things", []byte("{}\n"), wellFormed},
		{"example.com/things", []byte("{\"kind\":\"\x00\"}"), malformed},
		{"other", []byte("text"), noObject},
	} {
		if got := formOf([]byte("/registry/"+c.resource+"/a/b"), c.value); got != c.want {
			t.Errorf("case %d: %d, want %d", i, got, c.want)
		}
	}
}

// TestMalformedObjects checks that a malformed object is left out and named, unless such values are usual.
func TestMalformedObjects(t *testing.T) {
	t.Parallel()
	for total, partial := range map[int]bool{11: true, 10: false} {
		values := slices.Repeat([][]byte{[]byte("{}")}, total)
		values[3] = []byte("{\x00")
		_, loss := rebuild(t, databaseOf(t, values))
		if (loss != nil) != partial || partial && fmt.Sprint(loss.Missing.Names) != "[/registry/k3]" {
			t.Errorf("one of %d: %+v", total, loss)
		}
	}
}

// The objects are below the prefix that has the namespace kube-system. Other programs can store any value.
func TestOtherPrefix(t *testing.T) {
	t.Parallel()
	for damaged, isObject := range map[string]bool{"/prod/pods/shop/web": true, "/other/pods/shop/web": false} {
		values := slices.Repeat([][]byte{[]byte("{}")}, 12)
		values[3] = zeros[:9]
		keys := map[int64]string{3: damaged, 7: "/prod/namespaces/kube-system"}
		content := databaseWith(t, func(n int64) []byte { return []byte(cmp.Or(keys[n], fmt.Sprint("/prod/k", n))) }, values)
		if _, loss := rebuild(t, content); (loss != nil) != isObject {
			t.Errorf("%s: %+v", damaged, loss)
		}

		path := filepath.Join(t.TempDir(), "db")
		kit.Must(t, os.WriteFile(path, content, 0o600))
		db, err := snapshot.OpenContext(t.Context(), path)
		kit.Must(t, err)
		if err := checkObjects(t.Context(), db, 0); errors.Is(err, snapshot.ErrCorrupt) != isObject {
			t.Errorf("%s: %v", damaged, err)
		}
		kit.Must(t, db.Close())
	}
}

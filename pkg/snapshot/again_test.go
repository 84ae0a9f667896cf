package snapshot_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestAgain checks that a snapshot can be used until the last File for it is closed, and that its hashes remain
// known until the file changes.
func TestAgain(t *testing.T) {
	t.Parallel()
	plain := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(plain, fixture.Options{Keys: 60, Bytes: 100_000}))
	text, err := os.ReadFile(plain)
	kit.Must(t, err)
	z, err := zstd.NewWriter(nil)
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(plain+".zst", z.EncodeAll(text, nil), 0o600))
	for path, want := range map[string]string{plain: fmt.Sprintf("%x", sha256.Sum256(text)), plain + ".zst": ""} {
		f, err := snapshot.OpenContext(t.Context(), path)
		kit.Must(t, err)
		sum, _, err := f.Digest(t.Context())
		kit.Must(t, err)
		again, err := f.Again()
		kit.Must(t, err)
		kit.Must(t, f.Close())
		if got := again.FileSHA256(); got != want {
			t.Errorf("%s: the file has the SHA-256 %q, not %q", path, got, want)
		}
		view, err := again.Keyspace()
		kit.Must(t, err)
		if newest, err := view.Resolve(0); err != nil || newest == 0 {
			t.Errorf("%s: revision %d, %v", path, newest, err)
		}
		if once, _, err := again.Digest(t.Context()); err != nil || once != sum {
			t.Errorf("%s: %s, %v, not %s", path, once, err, sum)
		}
		if path == plain { // the file changes, so its stored hashes are no longer valid
			kit.Must(t, os.Chtimes(plain, time.Time{}, time.Now().Add(time.Hour)))
			if sum := again.FileSHA256(); sum != "" {
				t.Errorf("the file has changed, but its SHA-256 is still %s", sum)
			}
		}
		kit.Must(t, again.Close())
	}
}

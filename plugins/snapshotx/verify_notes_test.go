package snapshotx

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestVerifyNotes kills verify twice, the first time in the middle of a line.
func TestVerifyNotes(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir())
	open := func(url string, want int) *verifyNotes {
		t.Helper()
		n := openVerifyNotes(url, archive.Key{})
		t.Cleanup(n.close)
		if n.from = (time.Time{}); len(n.done) != want {
			t.Fatalf("it continues after %v, want %d results", n.done, want)
		}
		return n
	}
	first := open("s3://backups/prod", 0)
	first.add(archive.Verdict{Content: "a", To: 7})
	first.add(archive.Verdict{Content: "b", Err: errors.New("damaged")})
	_, err := first.file.WriteString(`{"Time":`)
	kit.Must(t, err)

	open("s3://backups/other", 0)
	open("s3://backups/prod", 1).add(archive.Verdict{Content: "c"})
	last := open("s3://backups/prod", 2)
	if last.remove(); last.done["a"].To != 7 {
		t.Errorf("%+v", last.done)
	}
	if _, err := os.Stat(last.path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after a whole run: %v", err)
	}
}

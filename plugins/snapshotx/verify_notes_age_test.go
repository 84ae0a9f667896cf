package snapshotx

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestOldVerifyNotes checks that verify does not rely on results from long ago, or from the future.
func TestOldVerifyNotes(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("HOME", t.TempDir())
	const url = "s3://backups/prod"
	path := openVerifyNotes(url, archive.Key{}).path
	for age, want := range map[time.Duration]int{
		notesValid - time.Hour: 1, notesValid + time.Hour: 0, -notesValid - time.Hour: 0,
	} {
		text, err := json.Marshal(verifyNote{Time: time.Now().Add(-age), Content: "a"})
		kit.Must(t, err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600))
		if got := openVerifyNotes(url, archive.Key{}).done; len(got) != want {
			t.Errorf("after %s: %v", age, got)
		}
	}
}

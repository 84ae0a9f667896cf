package staticpod_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// A manifest that was restored with mv is new for the kubelet, even if its content is old.
func TestChangedByMove(t *testing.T) {
	t.Parallel()
	dir, yesterday := t.TempDir(), time.Now().AddDate(0, 0, -1)
	away, in := filepath.Join(t.TempDir(), "etcd.yaml"), filepath.Join(dir, "etcd.yaml")
	kit.Must(t, os.WriteFile(away, []byte("kind: Pod\n"), 0o600))
	kit.Must(t, os.Chtimes(away, yesterday, yesterday))
	kit.Must(t, os.Rename(away, in))
	if changed := read(t, dir).Files[0].Changed; time.Since(changed) > time.Hour {
		t.Errorf("got %s, want the time of the move", changed)
	}
}

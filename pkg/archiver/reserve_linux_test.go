package archiver

import (
	"errors"
	"io"
	"os"
	"syscall"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestLargeSnapshotLeavesRoom stops a large snapshot if the disk has become nearly full.
func TestLargeSnapshotLeavesRoom(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP full disk: needs root to mount a tmpfs")
	}
	t.Parallel()
	for size, want := range map[string]error{"size=32m": nil, "size=16m": errRoom} {
		w := &reserveWriter{Writer: io.Discard, dir: t.TempDir()}
		if err := syscall.Mount("tmpfs", w.dir, "tmpfs", 0, size); err != nil {
			t.Skipf("SKIP full disk: mount: %v", err)
		}
		_, below := w.Write(make([]byte, reserveStep))
		_, above := w.Write([]byte{0})
		if kit.Must(t, below, syscall.Unmount(w.dir, 0)); !errors.Is(above, want) {
			t.Errorf("%s: %v", size, above)
		}
	}
}

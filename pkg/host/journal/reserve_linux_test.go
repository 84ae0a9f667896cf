package journal_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// A new run has the disk space for the records of its rollback.
func TestSpaceIsReserved(t *testing.T) {
	t.Parallel()
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
	kit.Must(t, err)
	defer folder.Close()
	run, err := folder.Create([]byte("{}"))
	kit.Must(t, err)
	defer run.Close()
	kit.Must(t, run.Intent("a/b"))

	info, err := os.Stat(filepath.Join(run.Dir(), "journal.jsonl"))
	kit.Must(t, err)
	if allocated := info.Sys().(*syscall.Stat_t).Blocks * 512; allocated < 64<<10 || info.Size() > 1000 {
		t.Errorf("%d bytes are allocated for %d", allocated, info.Size())
	}
}

package scratch

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestFileHasNoName checks that a file is in no directory, and that this process can still open it.
func TestFileHasNoName(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	dir := t.TempDir()
	file, err := NewFile(filepath.Join(dir, "db"))
	kit.Must(t, err)
	defer file.Discard()
	_, err = file.Write([]byte("secret"))
	kit.Must(t, err)

	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("in the directory: %v, %v", entries, err)
	}
	if got, err := os.ReadFile(file.Part()); string(got) != "secret" {
		t.Errorf("content: %q, %v", got, err)
	}

	file.Discard()
	if _, err := file.OS().Stat(); err == nil {
		t.Error("the file is still open, and keeps its space")
	}
}

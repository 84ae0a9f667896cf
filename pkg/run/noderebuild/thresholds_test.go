package noderebuild

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestTooManyFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for i := range maxFiles {
		kit.Must(t, os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), nil, 0o600))
	}
	if files, err := filesBelow(dir); err != nil || len(files) != maxFiles {
		t.Errorf("%d files: %v", len(files), err)
	}
	kit.Must(t, os.WriteFile(filepath.Join(dir, "more"), nil, 0o600))
	if _, err := filesBelow(dir); !errors.Is(err, ErrMachine) {
		t.Errorf("one more: %v", err)
	}
}

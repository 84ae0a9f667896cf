package nodeserver

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestPrograms(t *testing.T) {
	t.Parallel()
	dir, file := filepath.Join(t.TempDir(), "etcd-restore", "archiver"), filepath.Join(t.TempDir(), "program")
	keep := func(text string) string {
		kit.Must(t, os.WriteFile(file, []byte(text), 0o600))
		path, err := keepProgram(file, dir, "")
		kit.Must(t, err)
		info, err := os.Stat(path)
		if got, readErr := os.ReadFile(path); err != nil || readErr != nil || string(got) != text || info.Mode() != 0o700 {
			t.Errorf("%s holds %q, %v, %v", path, got, err, readErr)
		}
		return path
	}
	old := keep("old")
	if again := keep("old"); again != old {
		t.Errorf("the same program is at %s and %s", old, again)
	}
	now := keep("new")
	if _, err := os.Stat(old); err != nil {
		t.Errorf("pods still need the old one: %v", err)
	}
	kit.Must(t, dropPrograms(dir, now))
	if _, err := os.Stat(old); !os.IsNotExist(err) {
		t.Errorf("the old one is still there: %v", err)
	}
	if _, err := os.Stat(now); err != nil {
		t.Error(err)
	}
	kit.Must(t, dropPrograms(dir, ""), dropPrograms(dir, "")) // a second call does nothing
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("something is left: %v", err)
	}
}

package scratch

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestMain(m *testing.M) {
	kit.Mortal(func(parent string, boundary func(op, path string)) error {
		dir, err := New(parent)
		if err != nil {
			return err
		}
		err = os.WriteFile(filepath.Join(dir.Path, "secret"), nil, 0o600)
		boundary("write", dir.Path)
		return errors.Join(err, dir.Remove())
	})
	os.Exit(m.Run())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// TestSweep checks that only the directory of a killed process is removed.
func TestSweep(t *testing.T) {
	parent, other := t.TempDir(), t.TempDir()
	used, err := New(parent)
	kit.Must(t, err)
	defer used.Discard()
	users, link := filepath.Join(parent, prefix+"mine"), filepath.Join(parent, prefix+"1")
	kit.Must(t, os.Mkdir(users, 0o700), os.Symlink(other, link))
	kit.KilledAt(t, 1, parent)
	left, _ := filepath.Glob(filepath.Join(parent, "*", "secret"))
	Sweep(parent)
	if len(left) != 1 || exists(left[0]) || !exists(used.Path) || !exists(users) || !exists(link) {
		now, _ := os.ReadDir(parent)
		t.Errorf("the process has left %v, and Sweep %v", left, now)
	}
}

func TestReopen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kept")
	reopen := func(when string, same bool) *Dir {
		dir, err := Reopen(path)
		if err != nil || (dir.Path == path) != same {
			t.Fatalf("%s: %v, %v", when, dir, err)
		}
		return dir
	}
	first := reopen("new", true)
	reopen("in use", false).Discard()
	first.Keep()
	reopen("kept", true).Keep()
	kit.Must(t, os.Chmod(path, 0o777))
	reopen("not private", false).Discard()
}

func TestExpire(t *testing.T) {
	for age, stays := range map[time.Duration]bool{Retention - time.Hour: true, Retention + time.Hour: false} {
		file := filepath.Join(t.TempDir(), "file")
		kit.Must(t, os.WriteFile(file, nil, 0o600), os.Chtimes(file, time.Time{}, time.Now().Add(-age)))
		if Expire(filepath.Dir(file), nil); exists(file) != stays {
			t.Errorf("after %s, exists: %t", age, !stays)
		}
	}
}

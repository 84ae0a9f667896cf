package durable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestBackgroundSyncFails checks that the error of a background sync is returned. The kernel reports it only
// once, so that the final sync would find no error.
func TestBackgroundSyncFails(t *testing.T) {
	t.Parallel()
	broken := errors.New("the disk is broken")
	for name, next := range map[string]func(*File) error{
		"at the end":                  (*File).Sync,
		"when it closes":              (*File).Close, // it must wait, too, because an unmount may follow
		"at the next background sync": func(f *File) error { _, err := f.Write(make([]byte, syncStep)); return err },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, err := FS{}.Create(filepath.Join(t.TempDir(), "file"))
			kit.Must(t, err)
			defer f.Close()
			f.syncing = make(chan error, 1)
			f.syncing <- broken
			if err := next(f); !errors.Is(err, broken) {
				t.Errorf("got %v, want %v", err, broken)
			}
		})
	}
}

func TestTake(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(dir, "src"), []byte("0123456789"), 0o600))
	src, err := os.Open(filepath.Join(dir, "src"))
	kit.Must(t, err)
	defer src.Close()
	f, err := FS{}.Create(filepath.Join(dir, "dst"))
	kit.Must(t, err)
	defer f.Close()
	for _, want := range []int64{4, 4, 2, 0} {
		if n, err := f.Take(src, 4); n != want || err != nil {
			t.Errorf("copied %d, %v, want %d", n, err, want)
		}
	}
	kit.Must(t, f.Sync())
	if got, err := os.ReadFile(f.Name()); string(got) != "0123456789" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

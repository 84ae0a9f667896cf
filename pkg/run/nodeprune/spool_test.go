package nodeprune

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestRemoveSpool checks that only files stay that were not uploaded yet, and that nothing is removed while an
// archiver runs.
func TestRemoveSpool(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		files []string
		stays []string
	}{
		"everything is archived": {[]string{"cluster", "1a2b/writer", "1a2b/base", "1a2b/cluster", "1a2b/archive/line/", "rebuilt/cluster"}, nil},
		"not uploaded yet":       {[]string{"cluster", "1a2b/writer", "1a2b/base", "1a2b/archive/line/base/changes", "3c4d/writer"}, []string{"1a2b/archive/line/base/changes"}},
	} {
		folder := filepath.Join(t.TempDir(), "etcd-archive")
		for _, f := range tc.files {
			path := filepath.Join(folder, f)
			kit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
			if filepath.Clean(f) == f {
				kit.Must(t, os.WriteFile(path, []byte("x"), 0o600))
			} else {
				kit.Must(t, os.MkdirAll(path, 0o700))
			}
		}
		writer, err := os.Open(filepath.Join(folder, "1a2b/writer"))
		kit.Must(t, err, durable.Lock(writer))
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := RemoveSpool(ended, folder); !errors.Is(err, ErrInUse) || !isThere(filepath.Join(folder, "1a2b/base")) {
			t.Errorf("%s: an archiver runs: %v", name, err)
		}
		time.AfterFunc(10*time.Millisecond, func() { writer.Close() })
		left, err := RemoveSpool(t.Context(), folder)
		kit.Must(t, err)
		if left != int64(len(tc.stays)) || isThere(folder) != (len(tc.stays) > 0) {
			t.Errorf("%s: %d bytes are left", name, left)
		}
		for _, f := range tc.files {
			path := filepath.Join(folder, f)
			if stays := len(tc.stays) > 0 && f == tc.stays[0]; isThere(path) != stays {
				t.Errorf("%s: %s exists: %t", name, f, !stays)
			}
		}
	}
	if left, err := RemoveSpool(t.Context(), filepath.Join(t.TempDir(), "none")); left != 0 || err != nil {
		t.Errorf("no directory: %d, %v", left, err)
	}
}

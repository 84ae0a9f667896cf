package recorded

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Dir is the content of a directory, as a part of a recording.
type Dir []Entry

// Entry is a file or a subdirectory.
type Entry struct {
	Path    string // relative
	IsDir   bool
	Content []byte // without the zeros at its end
	Size    int64  // with these zeros, in bytes
}

// ReadDir returns the content of a directory.
func ReadDir(t *testing.T, dir string) (d Dir) {
	t.Helper()
	kit.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			d = append(d, Entry{Path: path, IsDir: true})
			return nil
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		d = append(d, Entry{Path: path, Content: bytes.TrimRight(content, "\x00"), Size: int64(len(content))})
		return err
	}))
	return d
}

// Write creates a temporary directory with this content, and returns its path.
func (d Dir) Write(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, e := range d {
		path := filepath.Join(dir, e.Path)
		if e.IsDir {
			kit.Must(t, os.MkdirAll(path, 0o700))
			continue
		}
		kit.Must(t, os.WriteFile(path, e.Content, 0o600), os.Truncate(path, e.Size))
	}
	return dir
}

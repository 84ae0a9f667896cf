package scratch

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// lock locks a directory until the returned file is closed. Windows does not remove an open file.
func lock(path string) (*os.File, error) {
	name := filepath.Join(path, ".lock")
	_ = os.Remove(name) // fails while another process has it open
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrNotExist) {
		return nil, errTaken
	}
	return file, err
}

// Remove removes the directory with its files.
func (d *Dir) Remove() error {
	_ = d.lock.Close()
	return os.RemoveAll(d.Path)
}

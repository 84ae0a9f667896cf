package nodevolume

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// entry is the kind of file at a path.
type entry int

const (
	missing entry = iota
	directory
	file
)

// inspect returns the kind of file at a path. An error does not mean that the file is missing, because any request
// to a network volume can fail.
func (r *Run) inspect(path string) (entry, error) {
	info, err := r.stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return missing, nil
	case err != nil:
		return missing, err
	case info.IsDir():
		return directory, nil
	}
	return file, nil
}

// expect returns the error otherwise, unless a path leads to this kind of entry.
func (r *Run) expect(path string, want entry, otherwise error) error {
	is, err := r.inspect(path)
	if err != nil {
		return err
	}
	if is == want {
		return nil
	}
	return otherwise
}

// exchange swaps the contents of the paths other and live. At most one of them is a directory.
func (r *Run) exchange(other, live string) error {
	is, err := r.inspect(live)
	if err != nil {
		return err
	}

	if is == missing {
		return r.fs.Rename(other, live)
	}
	if err := r.fs.Exchange(other, live); !errors.Is(err, durable.ErrNoExchange) {
		return err
	}

	// The file system cannot exchange names, so live is missing for a moment.
	if is == file {
		return errors.Join(r.removeFile(live), r.fs.Rename(other, live))
	}
	if err := errors.Join(r.removeFile(other), r.fs.Rename(live, other)); err != nil {
		return err
	}
	return r.write(live, r.barrier())
}

// removeFile removes a file, if it exists. It leaves a directory alone.
func (r *Run) removeFile(path string) error {
	is, err := r.inspect(path)
	if err != nil {
		return err
	}
	if is != file {
		return nil
	}
	return errors.Join(r.fs.RemoveAll(path), r.fs.SyncDir(filepath.Dir(path)))
}

// keep is like move, but chooses another name if to exists.
func (r *Run) keep(from, to string) error {
	for free, n := to, 2; ; free, n = to+"-"+strconv.Itoa(n), n+1 {
		is, err := r.inspect(free)
		if err != nil {
			return err
		}
		if is == missing {
			return r.move(from, free)
		}
	}
}

// move renames a file or directory, if it exists. It replaces nothing.
func (r *Run) move(from, to string) error {
	is, err := r.inspect(from)
	if err != nil {
		return err
	}
	if is == missing {
		return nil
	}
	if err := r.makeDirs(filepath.Dir(to)); err != nil {
		return err
	}
	return r.fs.Rename(from, to)
}

// write creates or replaces a small file. It never replaces a directory.
func (r *Run) write(path string, text []byte) error {
	part := r.file("part")
	if err := errors.Join(r.fs.RemoveAll(part), r.fs.WriteFile(part, text)); err != nil {
		return err
	}
	if err := r.removeFile(path); err != nil {
		return err
	}
	return r.fs.Rename(part, path)
}

// makeDirs creates directories with their parents.
func (r *Run) makeDirs(dirs ...string) error {
	for _, dir := range dirs {
		is, err := r.inspect(dir)
		if err != nil {
			return err
		}
		if is == directory {
			continue
		}

		if err := r.makeDirs(filepath.Dir(dir)); err != nil {
			return err
		}
		if err := errors.Join(r.fs.Mkdir(dir), r.fs.SyncDir(filepath.Dir(dir))); err != nil {
			return err
		}
	}
	return nil
}

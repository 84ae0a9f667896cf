// Package durable changes files and directories so that the changes survive a crash: it syncs the content
// before it renames a file or directory, and the parent directory afterwards.
//
// All changes are made with an [FS], which calls its Boundary before each of them. Crash tests use this to
// stop the process before every single change, and to check the remaining files.
//
// part*.go creates the temporary file that later gets the name of a new file. The process locks this part, so
// that a later process can recognize the parts that a killed one has left.
//
// streams*.go distinguishes errors of a reader or writer from damage of the data that passes through it.
// Decoders return the same error for both.
//
// newfile*.go creates a file that appears under its name only when it is complete and on disk. Until then
// the data is in a temporary file next to it, the part, which Discard removes. If the process was killed, the
// next Create for the same name removes the part.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// FS changes the file system. Its zero value is ready to use.
type FS struct {
	// Boundary, if set, is called before every change, with the operation and the path to be changed.
	Boundary func(op, path string)
	// Owner, if set, becomes the owner of everything that is created.
	Owner *Owner
}

// At calls Boundary for a change that the caller makes without FS.
func (f FS) At(op, path string) {
	if f.Boundary != nil {
		f.Boundary(op, path)
	}
}

// Mkdir creates a directory that only its owner can access.
func (f FS) Mkdir(path string) error {
	f.At("mkdir", path)
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	if err := f.Give(path); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// MkdirParent creates a directory with the permissions of "mkdir -p", so that another user can reach a private directory
// in it, unless the umask forbids that.
func (f FS) MkdirParent(path string) error {
	f.At("mkdir", path)
	return os.Mkdir(path, 0o755)
}

// Create creates a file that only its owner can access. It returns an error if the file exists.
func (f FS) Create(path string) (*File, error) {
	f.At("create", path)
	file, err := create(path)
	if err != nil {
		return nil, err
	}
	if err := f.Give(path); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &File{File: file, fs: f}, nil
}

// Append opens an existing file to append to it.
func (f FS) Append(path string) (*File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return nil, err
	}
	return &File{File: file, fs: f}, nil
}

// WriteFile creates a file with the given content and syncs it.
func (f FS) WriteFile(path string, content []byte) error {
	file, err := f.Create(path)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// SyncDir syncs a directory, so that the names in it survive a power failure.
func (f FS) SyncDir(path string) error {
	f.At("fsync", path)
	return syncDir(path)
}

// SyncTree syncs root and all directories below it, but not their files, which were synced when they were
// written.
func (f FS) SyncTree(root string) error {
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !d.IsDir() {
			return nil
		}
		return f.SyncDir(path)
	})
}

// Rename renames a synced file or directory, and syncs the new parent directory. It returns fs.ErrExist if
// the new name exists. If it returns an error, nothing has changed.
func (f FS) Rename(from, to string) error {
	f.At("rename", to)
	if err := rename(from, to); err != nil {
		return err
	}
	if err := f.SyncDir(filepath.Dir(to)); err != nil {
		return errors.Join(fmt.Errorf("sync after rename: %w", err), rename(to, from))
	}
	return nil
}

// RemoveAll removes path with everything in it.
func (f FS) RemoveAll(path string) error {
	f.At("remove", path)
	return os.RemoveAll(path)
}

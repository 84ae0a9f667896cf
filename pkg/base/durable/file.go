package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// syncStep is the number of bytes after which File syncs in the background. This shortens the sync at the
// end, because a disk with a write cache only begins to write when it receives a sync.
const syncStep = 16 << 20

// File is a file that is being written.
type File struct {
	*os.File
	fs       FS
	unsynced int64      // bytes written since the last background sync began
	syncing  chan error // receives the result of the background sync; nil: none is running
}

// Reserve allocates disk space for the first size bytes of the file, and does not change its length.
func (f *File) Reserve(size int64) error { return reserve(f.File, size) }

// Write appends to the file.
func (f *File) Write(b []byte) (int, error) {
	f.fs.At("write", f.Name())
	n, err := f.File.Write(b)
	return n, errors.Join(err, f.wrote(int64(n)))
}

// Take appends the next n bytes of src, or fewer if src ends, and returns their number. The kernel copies
// them, if it can.
func (f *File) Take(src *os.File, n int64) (int64, error) {
	f.fs.At("write", f.Name())
	from, err := f.File.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	_, err = f.File.ReadFrom(io.LimitReader(src, n)) // do not use its count, which is too low if copy_file_range fails halfway and Go copies the rest
	to, seekErr := f.File.Seek(0, io.SeekCurrent)
	return to - from, errors.Join(err, seekErr, f.wrote(to-from))
}

// wrote starts a background sync after every syncStep bytes, unless one is still running.
func (f *File) wrote(n int64) error {
	f.unsynced += n
	if f.unsynced < syncStep {
		return nil
	}

	select {
	case err := <-f.syncing:
		f.syncing = nil
		if err != nil {
			return err
		}
	default:
		if f.syncing != nil {
			return nil
		}
	}

	f.unsynced = 0
	f.syncing = make(chan error, 1)
	go func(done chan<- error) { done <- f.File.Sync() }(f.syncing)
	return nil
}

// Truncate cuts the file to size bytes.
func (f *File) Truncate(size int64) error {
	f.fs.At("truncate", f.Name())
	return f.File.Truncate(size)
}

// Sync makes the content of the file survive a power failure.
func (f *File) Sync() error {
	f.fs.At("fsync", f.Name())
	return errors.Join(f.synced(), f.File.Sync())
}

// Close closes the file after the background sync has ended, so that its disk can be unmounted.
func (f *File) Close() error { return errors.Join(f.synced(), f.File.Close()) }

// synced waits for the background sync, if there is one, and returns its error. The kernel reports an error
// only to one sync.
func (f *File) synced() (err error) {
	if f.syncing != nil {
		err = <-f.syncing
		f.syncing = nil
	}
	return err
}

// Clone makes f share the blocks of src. If the file system does not support that, or src is on another one,
// Clone returns an error and leaves f unchanged.
func (f *File) Clone(src *os.File) error {
	f.fs.At("clone", f.Name())
	return clone(f.File, src)
}

// renamePlain renames on file systems that cannot check and rename in one step. They refuse to replace a
// directory that is not empty, which is enough if two restores have the same target. A file is renamed with a
// link, which replaces nothing.
//
// File systems that store files in an object store usually do not support links either. On these, the file
// replaces an empty file that renamePlain has just created.
func renamePlain(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return os.Rename(from, to)
	}

	if err := os.Link(from, to); err == nil {
		return os.Remove(from)
	} else if errors.Is(err, fs.ErrExist) {
		return err
	}

	place, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(place.Close(), os.Rename(from, to)); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}

// ErrNoExchange is returned if two names cannot be exchanged in one step, so that trying again does not help.
var ErrNoExchange = errors.New("names cannot be exchanged here")

// Exchange exchanges the names of two existing files or directories in one step, and syncs both parent
// directories. If it returns an error, nothing has changed.
func (f FS) Exchange(a, b string) error {
	f.At("exchange", b)
	if err := exchange(a, b); err != nil {
		if errors.Is(err, ErrNoExchange) {
			return hint.New(err,
				"both must be on the same mount, with a file system that supports this, such as ext4, XFS or Btrfs; neither may be a mount point or be inside the other")
		}
		return err
	}

	err := f.SyncDir(filepath.Dir(b))
	if filepath.Dir(a) != filepath.Dir(b) {
		err = errors.Join(err, f.SyncDir(filepath.Dir(a)))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("sync after the exchange: %w", err), exchange(a, b))
	}
	return nil
}

// Owner is the owner of a file: a user, a group and, if SELinux has labeled the file, the label that
// determines which processes may access it.
type Owner struct {
	UID, GID int
	Label    string // as stored by the kernel; "": leave the default label
}

// Give makes f.Owner, if set, the owner of path. It does not follow a symbolic link.
func (f FS) Give(path string) error {
	if f.Owner == nil {
		return nil
	}
	if err := os.Lchown(path, f.Owner.UID, f.Owner.GID); err != nil {
		return err
	}
	return setLabel(path, f.Owner.Label)
}

// Chmod sets the permissions of path.
func (f FS) Chmod(path string, mode os.FileMode) error {
	f.At("chmod", path)
	return os.Chmod(path, mode)
}

// MkdirLike creates and syncs a directory with the owner and permissions of like. If like does not exist,
// only the owner can access the new directory.
func (f FS) MkdirLike(path, like string) error {
	mode := os.FileMode(0o700)
	if info, err := os.Stat(like); err == nil {
		mode = info.Mode().Perm()
		if f.Owner, err = OwnerOf(like); err != nil {
			return err
		}
	}

	if err := f.Mkdir(path); err != nil {
		return err
	}
	if err := f.Chmod(path, mode); err != nil {
		return err
	}
	return f.SyncDir(filepath.Dir(path))
}

//go:build unix

package durable

import (
	"errors"
	"fmt"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// NoWait is a flag for os.OpenFile. With it, opening a path does not block if the path has become a pipe.
	NoWait = unix.O_NONBLOCK
	// NoFollow is a flag for os.OpenFile. With it, opening a symbolic link fails.
	NoFollow = unix.O_NOFOLLOW
)

// DiskFull reports whether err means that the disk is full or a quota is used up.
func DiskFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
}

// Space returns how many bytes the calling user can still write below path, and a number that identifies the
// file system.
func Space(path string) (free int64, device uint64, err error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", path, err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return 0, 0, err
	}

	st, _ := info.Sys().(*syscall.Stat_t)
	free = int64(s.Bavail) * int64(s.Bsize)
	if s.Blocks == 0 { // ramfs, or a tmpfs without a size limit, as in rescue systems
		free = math.MaxInt64
	}
	return free, uint64(st.Dev), nil
}

// OpenOwnDir opens a directory that belongs to the calling user. Root can open any. It does not follow
// symbolic links, and does not block.
func OpenOwnDir(path string) (*os.File, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	dir := os.NewFile(uintptr(fd), path)
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	if me := os.Geteuid(); me != 0 && me != int(st.Uid) {
		return nil, errors.Join(&os.PathError{Op: "open", Path: path, Err: os.ErrPermission}, dir.Close())
	}
	return dir, nil
}

// OnlyMine checks that only the calling user can write to an open directory, even if that is root. If not, it
// returns the reason as text for the user; otherwise "".
func OnlyMine(dir *os.File) (why string, err error) {
	var st unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &st); err != nil {
		return "", &os.PathError{Op: "stat", Path: dir.Name(), Err: err}
	}

	mode := os.FileMode(st.Mode & 0o777)
	me := os.Geteuid()
	switch {
	case me != int(st.Uid):
		return fmt.Sprintf("%s belongs to user %d, not to %d", dir.Name(), st.Uid, me), nil
	case mode&0o022 != 0:
		return fmt.Sprintf("other users may write to %s (%v)", dir.Name(), mode), nil
	}
	return "", nil
}

// Lock locks an open directory or file exclusively. It returns [ErrLocked] immediately if another process has
// locked it. The lock ends with [Release], or with the process.
func Lock(f *os.File) error { return flock(f, unix.LOCK_EX|unix.LOCK_NB) }

// LockShared is like Lock, but does not exclude other callers of LockShared.
func LockShared(f *os.File) error { return flock(f, unix.LOCK_SH|unix.LOCK_NB) }

// LockWait is like Lock, but waits for the lock.
func LockWait(f *os.File) error { return flock(f, unix.LOCK_EX) }

func flock(f *os.File, how int) error {
	err := unix.Flock(int(f.Fd()), how)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

func unlockFD(fd uintptr) { _ = unix.Flock(int(fd), unix.LOCK_UN) }

func create(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
}

// Nameless creates a temporary file that is removed when it is closed.
func Nameless(pattern string) (*os.File, error) {
	file, err := os.CreateTemp("", pattern)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	err = dir.Sync()
	if errors.Is(err, unix.EINVAL) { // some network file systems have no such call, and need none
		err = nil
	}
	return errors.Join(err, dir.Close())
}

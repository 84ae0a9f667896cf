//go:build unix

package scratch

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// lock locks a private directory of this user, until the returned file is closed.
func lock(path string) (*os.File, error) {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err == nil {
		if err = lockOpen(dir); err == nil {
			return dir, nil
		}
		dir.Close()
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errTaken
	}
	return nil, err
}

func lockOpen(dir *os.File) error {
	opened, err := dir.Stat()
	if err != nil {
		return err
	}
	if stat, ok := opened.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != os.Geteuid() || opened.Mode().Perm()&0o077 != 0 {
		return fs.ErrPermission
	}

	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return err
	}

	now, err := os.Lstat(dir.Name())
	if err == nil && !os.SameFile(opened, now) {
		return errTaken
	}
	return err
}

// Remove removes the directory with its files.
func (d *Dir) Remove() error {
	defer d.lock.Close()
	return os.RemoveAll(d.Path)
}

package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// Windows needs neither flag: its pipes have separate paths, and only administrators create symbolic links.
const (
	NoWait   = 0
	NoFollow = 0
)

// DiskFull reports whether err means that the disk is full or a quota is used up.
func DiskFull(err error) bool {
	for _, full := range []error{windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED} {
		if errors.Is(err, full) {
			return true
		}
	}
	return false
}

// create creates a file that can be renamed and removed while it is open, as on other systems.
func create(path string) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err == nil {
		var file windows.Handle
		file, err = windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE,
			windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE|windows.FILE_SHARE_DELETE, nil, windows.CREATE_NEW,
			windows.FILE_ATTRIBUTE_NORMAL|windows.FILE_FLAG_OPEN_REPARSE_POINT, 0)
		if err == nil {
			return os.NewFile(uintptr(file), path), nil
		}
	}
	return nil, &os.PathError{Op: "create", Path: path, Err: err}
}

// Nameless creates a temporary file that is removed when it is closed.
func Nameless(pattern string) (*os.File, error) {
	named, err := os.CreateTemp("", pattern)
	if err != nil {
		return nil, err
	}
	if err := named.Close(); err != nil {
		return nil, err
	}
	return os.OpenFile(named.Name(), os.O_RDWR|windows.FILE_FLAG_DELETE_ON_CLOSE, 0)
}

// rename returns fs.ErrExist if the new name exists.
func rename(from, to string) error {
	was, err := windows.UTF16PtrFromString(from)
	if err == nil {
		var name *uint16
		if name, err = windows.UTF16PtrFromString(to); err == nil {
			err = windows.MoveFileEx(was, name, windows.MOVEFILE_WRITE_THROUGH)
		}
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// syncDir does nothing, because the file system has a journal for names.
func syncDir(string) error { return nil }

func clone(_, _ *os.File) error { return errors.ErrUnsupported }

// SharesBlocks returns false, because it is not implemented for this system.
func SharesBlocks(string) bool { return false }

func exchange(_, _ string) error { return ErrNoExchange }

// Space returns how many bytes the calling user can still write below path, and a number that identifies the
// volume.
func Space(path string) (free int64, device uint64, err error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer file.Close()

	var info windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(windows.Handle(file.Fd()), &info); err != nil {
		return 0, 0, fmt.Errorf("volume of %s: %w", path, err)
	}

	if info.FileAttributes&windows.FILE_ATTRIBUTE_DIRECTORY == 0 {
		path = filepath.Dir(path)
	}
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return 0, 0, err
	}

	var available uint64
	if err := windows.GetDiskFreeSpaceEx(name, &available, nil, nil); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", path, err)
	}
	return int64(available), uint64(info.VolumeSerialNumber), nil
}

// OwnerOf is not supported on Windows, which has no numeric owners.
func OwnerOf(string) (*Owner, error) { return nil, errors.ErrUnsupported }

// IDs returns 0, because Windows has no numeric owners.
func IDs(fs.FileInfo) (uid, gid int) { return 0, 0 }

// OpenOwnDir is not supported on Windows, which has no numeric owners.
func OpenOwnDir(string) (*os.File, error) { return nil, errors.ErrUnsupported }

// OnlyMine is not supported on Windows, which has no numeric owners.
func OnlyMine(*os.File) (string, error) { return "", errors.ErrUnsupported }

// Lock locks an open file exclusively. It returns [ErrLocked] immediately if another process has locked it,
// and [errors.ErrUnsupported] for a directory.
func Lock(f *os.File) error {
	return lock(f, windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY)
}

// LockShared is like Lock, but does not exclude other callers of LockShared.
func LockShared(f *os.File) error { return lock(f, windows.LOCKFILE_FAIL_IMMEDIATELY) }

// LockWait is like Lock, but waits for the lock.
func LockWait(f *os.File) error { return lock(f, windows.LOCKFILE_EXCLUSIVE_LOCK) }

func lock(f *os.File, flags uint32) error {
	if info, err := f.Stat(); err != nil {
		return err
	} else if info.IsDir() {
		return &os.PathError{Op: "lock", Path: f.Name(), Err: errors.ErrUnsupported}
	}
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, lockedByte())
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

func unlockFD(fd uintptr) { _ = windows.UnlockFileEx(windows.Handle(fd), 0, 1, 0, lockedByte()) }

// lockedByte returns the range to lock: the last byte that a file could have, because other processes cannot
// read locked bytes. It is the byte that bbolt locks, so that these locks also exclude etcd.
func lockedByte() *windows.Overlapped {
	return &windows.Overlapped{Offset: ^uint32(0), OffsetHigh: ^uint32(0)}
}

func reserve(*os.File, int64) error { return errors.ErrUnsupported }

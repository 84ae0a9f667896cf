package durable

import (
	"errors"
	"os"
)

// ErrLocked is returned if another process has locked the file.
var ErrLocked = errors.New("another process holds the lock")

// CheckUnlocked returns [ErrLocked] if f has an exclusive lock, and another error if that is unknown, as on a file
// system without locks. Concurrent calls do not affect each other, but a [Lock] at the same moment may fail.
func CheckUnlocked(f *os.File) error {
	if err := LockShared(f); err != nil {
		return err
	}
	unlock(f)
	return nil
}

// Release unlocks f and closes it. Close alone does not end the lock while any goroutine starts a program, because
// the child has a copy of f until its exec.
func Release(f *os.File) error {
	unlock(f)
	return f.Close()
}

// unlock does nothing if f is closed, or has no lock.
func unlock(f *os.File) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(unlockFD)
	}
}

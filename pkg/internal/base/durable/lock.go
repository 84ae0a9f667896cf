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
	Unlock(f)
	return nil
}

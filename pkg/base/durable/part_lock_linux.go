package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// claim locks a part for as long as f is open. It returns false if another process has locked it. These locks
// do not conflict with those that bbolt sets on databases.
func claim(f *os.File) bool {
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}) == nil
}

// claimWait locks a part like claim, but waits for the lock. It ignores errors: on a file system without
// locks, SweepParts removes no parts.
func claimWait(f *os.File) {
	for errors.Is(unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK}), unix.EINTR) {
	}
}

// CheckPartUnlocked returns ErrLocked if a process uses a part, and another error if that is unknown. It sets no lock.
func CheckPartUnlocked(part *os.File) error {
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	if err := unix.FcntlFlock(part.Fd(), unix.F_OFD_GETLK, &lock); err != nil {
		return err
	}
	if lock.Type != unix.F_UNLCK {
		return ErrLocked
	}
	return nil
}

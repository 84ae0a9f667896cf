//go:build !linux

package linux

import (
	"errors"
	"os"
	"syscall"
)

func mount(_, _, _ string, _ uintptr, _ string) error { return errors.ErrUnsupported }

// DiesWithParent returns attr unchanged. On this system, only the cleanup of the test ends the process.
func DiesWithParent(attr syscall.SysProcAttr) *syscall.SysProcAttr { return &attr }

// WaitStopped waits until a child has stopped, or it has exited.
func WaitStopped(pid int) error {
	for {
		if _, err := syscall.Wait4(pid, nil, syscall.WUNTRACED, nil); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// Allocate is not supported on this system.
func Allocate(_ *os.File, _, _ int64) error { return errors.ErrUnsupported }

// SyncFS is not supported on this system.
func SyncFS(*os.File) error { return errors.ErrUnsupported }

// SetFileUser is not supported on this system.
func SetFileUser(int) error { return errors.ErrUnsupported }

// EnterNetwork is not supported on this system.
func EnterNetwork(*os.File) error { return errors.ErrUnsupported }

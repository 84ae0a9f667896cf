//go:build !linux

package syscalls

import (
	"errors"
	"os/exec"
)

// Begin does nothing on this system.
func Begin() {}

// Run is not supported on this system.
func Run(*exec.Cmd, *Fault) ([]Site, error) { return nil, errors.ErrUnsupported }

func table() map[int32]system { return nil }

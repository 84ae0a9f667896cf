//go:build !linux

package preflight

import (
	"errors"
	"fmt"
)

// sameMount is only supported on Linux, which all nodes run.
func sameMount(_, _ string) (bool, error) {
	return false, fmt.Errorf("%w: mounts can be compared on Linux only", errors.ErrUnsupported)
}

// access is only supported on Linux.
func access(string) error { return errors.ErrUnsupported }

// exchanges is only supported on Linux.
func exchanges(string) bool { return false }

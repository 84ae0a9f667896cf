//go:build !linux

package task

import (
	"context"
	"os"
)

// LowerPriority does nothing on this system.
func LowerPriority() (end func()) { return func() {} }

// DropFromPageCache does nothing on this system.
func DropFromPageCache(*os.File) {}

// ReadAhead does nothing on this system.
func ReadAhead(context.Context, *os.File) {}

//go:build !linux

package lowpriority

import (
	"context"
	"os"
)

// Begin does nothing on this system.
func Begin() (end func()) { return func() {} }

// Forget does nothing on this system.
func Forget(*os.File) {}

// ReadAhead does nothing on this system.
func ReadAhead(context.Context, *os.File) {}

//go:build !linux

package durable

import (
	"errors"
	"os"
)

// claim always returns false, so that SweepParts removes no parts: without locks it cannot find out which ones are
// in use.
func claim(*os.File) bool { return false }

func claimWait(*os.File) {}

// CheckPartUnlocked always returns an error, because it is unknown whether a process uses a part.
func CheckPartUnlocked(*os.File) error { return errors.ErrUnsupported }

//go:build unix && !linux

package durable

import (
	"errors"
	"os"
)

func clone(_, _ *os.File) error { return errors.ErrUnsupported }

// SharesBlocks returns false, because it is not implemented for this system.
func SharesBlocks(string) bool { return false }

func rename(from, to string) error { return renamePlain(from, to) }

func exchange(_, _ string) error { return ErrNoExchange }

func reserve(*os.File, int64) error { return errors.ErrUnsupported }

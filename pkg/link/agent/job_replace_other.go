//go:build !linux

package agent

import (
	"errors"
	"fmt"
	"os"
)

// replace returns an error, because jobs run detached only on nodes, and nodes run Linux.
func replace(int, *os.File) error {
	return fmt.Errorf("%w: a command can only run detached on Linux", errors.ErrUnsupported)
}

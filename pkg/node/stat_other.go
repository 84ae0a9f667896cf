//go:build !linux

package node

import (
	"errors"
	"fmt"
)

// stat is only implemented for Linux, which all nodes run.
func (d *Directory) stat() error {
	return fmt.Errorf("%w: a node can be inspected on Linux only", errors.ErrUnsupported)
}

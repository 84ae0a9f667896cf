//go:build !linux

package node

import (
	"errors"
	"fmt"
	"time"
)

// stat is only implemented for Linux, which all nodes run.
func (d *Directory) stat() error {
	return fmt.Errorf("%w: a node can be inspected on Linux only", errors.ErrUnsupported)
}

func birthTime(string) (born time.Time, known bool) { return time.Time{}, false }

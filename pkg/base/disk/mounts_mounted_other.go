//go:build !linux

package disk

import "errors"

// isMounted is not implemented, because nodes run Linux.
func isMounted(string, bool) (bool, error) { return false, errors.ErrUnsupported }

package barrier

import (
	"errors"

	"golang.org/x/sys/unix"
)

// readOnly reports whether a directory is on a read-only mount.
func readOnly(dir string) bool { return errors.Is(unix.Access(dir, unix.W_OK), unix.EROFS) }

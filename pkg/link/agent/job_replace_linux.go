package agent

import (
	"os"

	"golang.org/x/sys/unix"
)

// replace makes the file descriptor fd refer to file.
func replace(fd int, file *os.File) error { return unix.Dup3(int(file.Fd()), fd, 0) }

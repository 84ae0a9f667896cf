package output

import "golang.org/x/sys/unix"

const read = 1 // FREAD of sys/fcntl.h

func dropTyped(fd int) { _ = unix.IoctlSetPointerInt(fd, unix.TIOCFLUSH, read) }

// Package syscalls runs a program and intercepts its system calls. A seccomp filter makes the kernel ask
// before each call; the program waits until the test continues the call or lets it fail. The program needs
// no changes for it.
//
//	calls, err := syscalls.Start(cmd, func(number uint32) bool { return number == unix.SYS_FSYNC })
//	for {
//		c, ok, err := calls.Next()
//		...
//	}
//
// The process that calls Start executes itself once more, to install the filter. So its main function, or
// TestMain, must begin with Begin.
package syscalls

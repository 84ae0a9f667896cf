//go:build unix

package transport

import "syscall"

// Unattended returns attributes for a process that does not receive Ctrl-C and has no terminal.
func Unattended() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

package transport

import "syscall"

// Unattended returns attributes for a process that does not receive Ctrl-C.
func Unattended() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

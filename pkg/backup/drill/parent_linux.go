package drill

import "syscall"

// endWithParent returns attributes for a process that the kernel kills when the thread that has started it ends.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

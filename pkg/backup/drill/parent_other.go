//go:build unix && !linux

package drill

import "syscall"

// endWithParent returns no attributes, because this system sends no signal when a parent ends.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

//go:build !linux

package transport

import "syscall"

// waitGone is only needed on nodes, and these run Linux.
func waitGone(syscall.Conn) bool { return false }

package linux

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func mount(source, dir, kind string, flags uintptr, options string) error {
	return unix.Mount(source, dir, kind, flags, options)
}

// DiesWithParent returns attr for a process that the kernel kills when the thread ends that has started it.
func DiesWithParent(attr syscall.SysProcAttr) *syscall.SysProcAttr {
	attr.Pdeathsig = syscall.SIGKILL
	return &attr
}

// WaitStopped waits until all threads of a child have stopped, or it has exited.
func WaitStopped(pid int) error {
	return unix.Waitid(unix.P_PID, pid, nil, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
}

// Allocate reserves disk space for a part of a file.
func Allocate(f *os.File, offset, size int64) error {
	return unix.Fallocate(int(f.Fd()), 0, offset, size)
}

// SyncFS writes the file system of f to disk.
func SyncFS(f *os.File) error { return unix.Syncfs(int(f.Fd())) }

// SetFileUser sets the user whose permissions apply when this thread uses files.
func SetFileUser(uid int) error { return unix.Setfsuid(uid) }

// EnterNetwork moves this thread into a network namespace.
func EnterNetwork(namespace *os.File) error {
	return unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
}

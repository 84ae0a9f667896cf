//go:build linux

package syscalls

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Calls receives the intercepted system calls of a program.
type Calls struct{ fd int }

// Call is a system call that a program waits in. It has the layout of struct seccomp_notif.
type Call struct {
	id     uint64
	Thread uint32 // ID of the thread
	flags  uint32
	Number int32
	arch   uint32
	ip     uint64
	Args   [6]uint64
}

// reply has the layout of struct seccomp_notif_resp.
type reply struct {
	id    uint64
	value int64
	errno int32
	flags uint32
}

// Next waits for the next call. ok is false if the program has ended. Each call must be continued, or fail.
func (l *Calls) Next() (c Call, ok bool, err error) {
	for {
		poll := []unix.PollFd{{Fd: int32(l.fd), Events: unix.POLLIN}}
		if _, err := unix.Poll(poll, -1); errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return c, false, fmt.Errorf("wait for a call: %w", err)
		}
		if poll[0].Revents&unix.POLLIN == 0 {
			return c, false, unix.Close(l.fd)
		}
		c = Call{}
		switch errno := l.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&c)); {
		case errno == unix.EINTR || errno == unix.ENOENT: // a signal interrupted the call
			continue
		case errno != 0:
			return c, false, fmt.Errorf("receive a call: %w", errno)
		}
		return c, true, nil
	}
}

// Continue lets the kernel execute the call.
func (l *Calls) Continue(c Call) error {
	return l.reply(reply{id: c.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE})
}

// Fail lets the call return an error. The kernel does not execute it.
func (l *Calls) Fail(c Call, with unix.Errno) error {
	return l.reply(reply{id: c.id, errno: -int32(with)})
}

func (l *Calls) reply(r reply) error {
	if errno := l.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r)); errno != 0 && errno != unix.ENOENT {
		return fmt.Errorf("reply to a call: %w", errno)
	}
	return nil
}

func (l *Calls) ioctl(request uint, arg unsafe.Pointer) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l.fd), uintptr(request), uintptr(arg))
	return errno
}

// File returns the path of an open file of the program, "" if it has none.
func (c Call) File(descriptor uint64) string {
	name, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", c.Thread, int32(descriptor)))
	if err != nil {
		return ""
	}
	return name
}

// Text returns the string at an address in the program's memory.
func (c Call) Text(address uint64) string {
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", c.Thread))
	if err != nil {
		return ""
	}
	defer memory.Close()
	text := make([]byte, unix.PathMax)
	n, _ := memory.ReadAt(text, int64(address)) // the page after the string may not be mapped
	text, _, _ = bytes.Cut(text[:n], []byte{0})
	return string(text)
}

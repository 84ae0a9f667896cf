//go:build linux

package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/test/support/syscalls"
)

// flushes reports whether a system call writes a file to disk.
func flushes(number uint32) bool { return number == unix.SYS_FSYNC || number == unix.SYS_FDATASYNC }

// answer continues every call until the journal reaches the place, or until the program ends.
func answer(calls *syscalls.Calls, at place, holds bool) error {
	for {
		c, ok, err := calls.Next()
		if err != nil || !ok {
			return err
		}
		// The kernel may report an interrupted call again: the content of the file decides.
		journal := flushed(c)
		switch {
		case !at.reached(journal):
		case !holds:
			return unix.Kill(int(c.Thread), unix.SIGKILL)
		default:
			if err := wait(c); err != nil {
				return err
			}
			at = place{} // once
		}
		if err := calls.Continue(c); err != nil {
			return err
		}
	}
}

// wait stops the program until standard input ends. The program gets SIGSTOP although it waits in the call:
// if this process is killed, the kernel removes the filter before it kills the program, which must not
// continue in between.
func wait(c syscalls.Call) error {
	if err := unix.Kill(int(c.Thread), unix.SIGSTOP); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "stopat: held")
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		return err
	}
	return unix.Kill(int(c.Thread), unix.SIGCONT)
}

// flushed returns the content of the journal that the call flushes. It is empty if the call flushes another
// file, or the journal of a run without its final name.
func flushed(c syscalls.Call) []byte {
	name := c.File(c.Args[0])
	if filepath.Base(name) != "journal.jsonl" || strings.HasPrefix(filepath.Base(filepath.Dir(name)), ".") {
		return nil
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/fd/%d", c.Thread, int(c.Args[0]))) // its name may be one of another mount namespace
	if err != nil {
		return nil
	}
	return text
}

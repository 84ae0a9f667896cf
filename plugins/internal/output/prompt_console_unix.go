//go:build unix

package output

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// console is the terminal of the process. Questions appear there even if the messages go to a pipe.
const console = "/dev/tty"

// hasConsole reports whether the user can be asked. A job in the background would be stopped instead.
func hasConsole(streams Streams) bool {
	if !IsTerminal(streams.In) && !IsTerminal(streams.ErrOut) {
		return false
	}
	tty, err := os.Open(console)
	if err != nil {
		return false
	}
	defer tty.Close()
	foreground, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == unix.Getpgrp()
}

func askConsole(ctx context.Context, _ Streams, question string, echo bool) (string, error) {
	tty, err := os.OpenFile(console, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer tty.Close()

	fd := int(tty.Fd())
	before, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return "", err
	}

	during := *before
	if !echo {
		during.Lflag &^= unix.ECHO
	}
	if err := unix.IoctlSetTermios(fd, flushAndSetTermios, &during); err != nil {
		return "", err
	}
	defer func() { _ = unix.IoctlSetTermios(fd, flushAndSetTermios, before) }() // half a password must not reach the shell

	fmt.Fprint(tty, question)
	line, err := readLine(ctx, fd)
	endLine(tty, echo, err)
	return line, err
}

// readLine only reads when there is input, because an abandoned read would take the answer to the next question. On macOS,
// only select works for a terminal.
func readLine(ctx context.Context, fd int) (string, error) {
	var line []byte
	for buffer := make([]byte, 1024); ctx.Err() == nil; {
		var readable unix.FdSet
		readable.Set(fd)
		n, err := unix.Select(fd+1, &readable, nil, nil, new(unix.NsecToTimeval(int64(50*time.Millisecond))))
		timedOut := err == nil && n == 0
		if timedOut || errors.Is(err, unix.EINTR) {
			continue
		}

		if err == nil {
			n, err = unix.Read(fd, buffer)
		}
		if err != nil {
			return "", err
		}
		if n == 0 {
			return "", io.EOF
		}

		var complete bool
		if line, _, complete = bytes.Cut(append(line, buffer[:n]...), []byte("\n")); complete {
			return string(line), nil
		}
	}
	return "", ctx.Err()
}

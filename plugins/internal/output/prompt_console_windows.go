package output

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"golang.org/x/sys/windows"
)

// hasConsole reports whether the user can be asked.
func hasConsole(streams Streams) bool {
	return IsTerminal(streams.In) && IsTerminal(streams.ErrOut)
}

func askConsole(ctx context.Context, streams Streams, question string, echo bool) (string, error) {
	var before uint32
	if err := windows.GetConsoleMode(windows.Stdin, &before); err != nil {
		return "", err
	}
	if !echo {
		if err := windows.SetConsoleMode(windows.Stdin, before&^windows.ENABLE_ECHO_INPUT); err != nil {
			return "", err
		}
		defer func() { _ = windows.SetConsoleMode(windows.Stdin, before) }()
	}

	DropTyped(streams.In)
	fmt.Fprint(streams.ErrOut, question)
	defer context.AfterFunc(ctx, func() { _ = windows.CancelIoEx(windows.Stdin, nil) })()
	line, err := bufio.NewReader(streams.In).ReadString('\n')
	endLine(streams.ErrOut, echo, err)
	return strings.TrimRight(line, "\r\n"), err
}

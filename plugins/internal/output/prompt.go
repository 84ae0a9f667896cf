package output

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

var (
	// ErrNoTerminal is returned if there is no terminal on which to ask the user.
	ErrNoTerminal = reason.New(reason.NoTerminal, "there is no terminal for the prompt")
	// ErrDeclined is returned if the answer is not "y" or "yes".
	ErrDeclined = errors.New("not confirmed, nothing was changed")
)

// Confirm asks a question on the terminal. It returns nil only if the answer is "y" or "yes". Without a
// terminal it returns ErrNoTerminal at once.
func Confirm(ctx context.Context, streams Streams, question string) error {
	if !IsTerminal(streams.In) || !IsTerminal(streams.ErrOut) {
		return ErrNoTerminal
	}

	release, err := TerminalOf(ctx).reserve(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	defer release()

	DropTyped(streams.In)
	fmt.Fprintf(streams.ErrOut, "%s [y/N] ", question)

	answer := make(chan string, 1)
	go func() { // after an interrupt, this goroutine waits until the process ends
		line, _ := bufio.NewReader(streams.In).ReadString('\n')
		answer <- line
	}()

	select {
	case <-ctx.Done():
		fmt.Fprintln(streams.ErrOut)
		return fmt.Errorf("nothing was changed: %w", ctx.Err())
	case line := <-answer:
		if !strings.HasSuffix(line, "\n") { // Ctrl-D does not end the line
			fmt.Fprintln(streams.ErrOut)
		}
		switch strings.ToLower(strings.TrimSpace(line)) {
		case "y", "yes":
			return nil
		}
		return ErrDeclined
	}
}

package output

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Terminal asks questions that can come up at any time, such as for a password. It asks one at a time, and delays other
// messages until the user has answered.
type Terminal struct {
	streams Streams
	command context.Context //nolint:containedctx // Ctrl-C also ends the questions of work that continues
	turn    chan struct{}   // full while a question is open

	mu      sync.Mutex
	asking  bool
	delayed []byte
	midLine bool // the last message has not ended its line
}

type terminalKey struct{}

// WithTerminal returns a context for TerminalOf, and the streams that the command has to use.
func WithTerminal(ctx context.Context, streams Streams) (context.Context, Streams) {
	if TerminalOf(ctx) != nil || !hasConsole(streams) {
		return ctx, streams
	}
	ctx = task.WithPromptClock(ctx)
	t := &Terminal{command: ctx, streams: streams, turn: make(chan struct{}, 1)}
	streams.ErrOut = Filter(streams.ErrOut, t.delay)
	return context.WithValue(ctx, terminalKey{}, t), streams
}

// TerminalOf returns the terminal of a command, or nil if it has none.
func TerminalOf(ctx context.Context) *Terminal {
	t, _ := ctx.Value(terminalKey{}).(*Terminal)
	return t
}

// delay returns the text to write now. It does not block, so that work on other nodes continues during a question.
func (t *Terminal) delay(text []byte) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(text) > 0 {
		t.midLine = text[len(text)-1] != '\n'
	}
	if t.asking {
		t.delayed = append(t.delayed, text...)
		return nil
	}
	return text
}

// reserve waits until no other question is open. t may be nil.
func (t *Terminal) reserve(ctx context.Context) (release func(), err error) {
	if t == nil {
		return func() {}, nil
	}
	select {
	case t.turn <- struct{}{}:
		return func() { <-t.turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Ask prints a question, and returns the line that the user types. Unless echo is set, the line is not shown.
func (t *Terminal) Ask(ctx context.Context, question string, echo bool) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.command, cancel)()
	defer task.PauseClock(t.command)()
	if err := t.command.Err(); err != nil {
		return "", err
	}

	release, err := t.reserve(ctx)
	if err != nil {
		return "", err
	}
	defer release()

	t.mu.Lock()
	if t.midLine {
		question = "\n" + question
	}
	t.asking = true
	t.midLine = false
	t.mu.Unlock()
	defer t.resume()

	return askConsole(ctx, t.streams, question, echo)
}

// resume prints the delayed messages.
func (t *Terminal) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, _ = t.streams.ErrOut.Write(t.delayed) // like other messages, they are optional
	t.asking = false
	t.delayed = nil
}

// endLine ends the line of a question, unless the echo of the answer has done that.
func endLine(w io.Writer, echo bool, err error) {
	if !echo || err != nil {
		fmt.Fprintln(w)
	}
}

package transport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
	"strings"
	"syscall"
	"unicode"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// AgentVerb is the only argument of the program when a transport starts it.
const AgentVerb = "agent"

// maxRequest limits the line of arguments, in bytes. A longer one is refused.
const maxRequest = 1 << 20

// Protocol is the version of everything that the workstation and the program on a node exchange. Raise it if one
// of them could misjudge a request or an answer of the previous release.
const Protocol = 2

// request is the first line of the agent's input.
type request struct {
	Args     []string    `json:"args"`
	Protocol int         `json:"protocol"`
	Hints    hint.Target `json:"hints,omitzero"`
	Once     Once        `json:"once,omitzero"`
}

// OtherProtocol returns the error for a node whose program speaks another protocol than this one.
func OtherProtocol(node string) error {
	return hint.New(fmt.Errorf("%s: %w: %w", node, ErrProgram, ErrProtocol), sameRelease)
}

const sameRelease = "use the same release on this machine and on the nodes: replace or omit --node-program, or install the programs for the nodes again"

// Input is the standard input of the agent. It ends only at Close, which the transport
// calls when the agent has ended.
type Input struct {
	*io.PipeReader
	closed context.CancelFunc
}

// NewInput encodes a command.
func NewInput(c Command) Input {
	r, w := io.Pipe()
	open, closed := context.WithCancel(context.Background())
	go func() {
		if err := encode(w, c); err != nil {
			w.CloseWithError(err)
			return
		}
		<-open.Done()
		w.Close()
	}()
	return Input{r, closed}
}

// Close ends the stream.
func (in Input) Close() error {
	in.closed()
	return in.PipeReader.Close()
}

func encode(w io.Writer, c Command) error {
	line, err := json.Marshal(request{Args: c.Args, Protocol: Protocol, Hints: c.Hints, Once: c.Once})
	if err != nil {
		return err
	}
	if _, err := w.Write(append(line, '\n')); err != nil {
		return err
	}

	chunks := httputil.NewChunkedWriter(w)
	if c.Stdin != nil {
		if _, err := io.Copy(chunks, c.Stdin); err != nil {
			return err
		}
	}
	return chunks.Close()
}

// Accept reads the input of the agent. It returns the arguments and the standard input of the
// command, and a context that ends with ErrGone when the stream ends.
func Accept(ctx context.Context, in io.Reader) (context.Context, []string, io.Reader, error) {
	buffered := bufio.NewReader(in)
	line, err := readLine(buffered)
	if err != nil {
		return nil, nil, nil, err
	}

	r, err := parseRequest(line)
	if err != nil {
		return nil, nil, nil, err
	}

	ctx, cancel := context.WithCancelCause(WithOnce(hint.WithTarget(ctx, func() hint.Target { return r.Hints }), r.Once))
	if r.Once.Outlives {
		go func() {
			if _, dropped := io.Copy(io.Discard, httputil.NewChunkedReader(buffered)); dropped == nil {
				cancel(ErrGone)
			}
		}()
		return ctx, r.Args, strings.NewReader(""), nil
	}

	stdin, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, httputil.NewChunkedReader(buffered))
		w.CloseWithError(err)
		_, _ = io.Copy(io.Discard, buffered)
		cancel(ErrGone)
	}()

	if f, ok := in.(syscall.Conn); ok { // needed if the command does not read its input
		go func() {
			if waitGone(f) {
				cancel(ErrGone)
			}
		}()
	}
	return ctx, r.Args, stdin, nil
}

// parseRequest checks the protocol first, because a request of another protocol may have other fields.
func parseRequest(line []byte) (request, error) {
	var version struct {
		Protocol int `json:"protocol"`
	}
	if err := json.NewDecoder(bytes.NewReader(line)).Decode(&version); err != nil {
		return request{}, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	if version.Protocol != Protocol {
		return request{}, hint.New(fmt.Errorf("%w: %w", ErrProgram, ErrProtocol), sameRelease)
	}

	var r request
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	if err := d.Decode(&r); err != nil {
		return request{}, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	if len(r.Args) == 0 {
		return request{}, fmt.Errorf("%w: the command is missing", ErrRequest)
	}
	return r, nil
}

func readLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case err == nil:
			return line, nil
		case err != bufio.ErrBufferFull:
			return nil, fmt.Errorf("%w: %w", ErrRequest, err)
		case len(line) > maxRequest:
			return nil, fmt.Errorf("%w: its first line is longer than %d bytes", ErrRequest, maxRequest)
		}
	}
}

// Feed copies an input to the standard input of an agent.
func Feed(stdin io.WriteCloser, in io.Reader) {
	// If this fails, the agent has ended and reports why itself.
	_, _ = io.Copy(stdin, in)
	_ = stdin.Close()
}

// maxLine limits the length of a line, in bytes. A longer one is refused.
const maxLine = 64 << 10

// exitLine is the error of the program in JSON.
type exitLine struct {
	MessageType string `json:"message_type"`
	Message     string `json:"message"`
	Hint        string `json:"hint"`

	Reason reason.Code   `json:"reason"`
	Causes []reason.Code `json:"causes"`
}

const exitError = "exit_error"

// Outcome is a writer for the standard error of a program on a node. It extracts the
// error, and passes the other lines on without terminal control characters.
type Outcome struct {
	node string
	rest io.Writer
	line []byte
	last string // the last other line: the best explanation if the program ends without an error message
	exit *ExitError

	crash []string // the first lines of Go's report of a crash; its last line explains nothing
}

// crashLines is how many lines of a crash show its reason and its place.
const crashLines = 10

// NewOutcome returns the Outcome for one run of a program. rest may be nil.
func NewOutcome(node string, rest io.Writer) *Outcome {
	if rest == nil {
		rest = io.Discard
	}
	return &Outcome{node: node, rest: rest}
}

func (o *Outcome) Write(p []byte) (int, error) {
	n := len(p)
	for {
		before, after, whole := bytes.Cut(p, []byte("\n"))
		o.line = append(o.line, before...)
		if !whole && len(o.line) < maxLine {
			return n, nil
		}

		if err := o.take(); err != nil {
			return 0, err
		}
		p = after
		if !whole {
			return n, nil
		}
	}
}

// take handles one line.
func (o *Outcome) take() error {
	line := o.line
	o.line = nil

	var e exitLine
	if bytes.HasPrefix(line, []byte("{")) && json.Unmarshal(line, &e) == nil && e.MessageType == exitError {
		o.exit = &ExitError{Node: o.node, Message: clean(e.Message), Next: clean(e.Hint)}
		o.exit.reasons = reason.Received(e.Reason, e.Causes, e.Message)
		return nil
	}

	text := clean(string(line))
	if strings.TrimSpace(text) != "" {
		o.last = text
		crashed := o.crash != nil || strings.HasPrefix(text, "panic: ") || strings.HasPrefix(text, "fatal error: ")
		if crashed && len(o.crash) < crashLines {
			o.crash = append(o.crash, text)
		}
	}

	_, err := io.WriteString(o.rest, text+"\n")
	return err
}

// Err returns the error of a program that ended with this exit code.
func (o *Outcome) Err(code int) error {
	if len(o.line) > 0 {
		_ = o.take() // its last line has no newline
	}

	switch {
	case code == 0:
		return nil
	case o.exit != nil && errors.Is(o.exit, ErrProtocol):
		return OtherProtocol(o.node)
	case o.exit != nil:
		o.exit.Code = code
		return o.exit
	case o.crash != nil: // Go ends with code 2, but that would mean that the node has refused the arguments
		return &ExitError{Node: o.node, Code: 1, Message: "the program has crashed: " + strings.Join(o.crash, "\n")}
	default:
		return &ExitError{Node: o.node, Code: code, Message: o.last}
	}
}

// clean removes terminal control characters, except for newlines and tabs.
func clean(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || unicode.IsPrint(r) {
			return r
		}
		return -1
	}, s)
}

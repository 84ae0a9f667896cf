package transport_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Accept returns the arguments and input that the caller sends, and its context ends when the caller has gone.
func TestInput(t *testing.T) {
	t.Parallel()
	want := strings.Repeat("not a line\n", 100_000)
	in := transport.NewInput(transport.Command{Args: []string{"node", "a b", "$(x)\n"}, Stdin: strings.NewReader(want)})
	r, w := io.Pipe()
	go transport.Feed(w, in)
	ctx, args, stdin, err := transport.Accept(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	if len(args) != 3 || args[1] != "a b" || args[2] != "$(x)\n" {
		t.Errorf("arguments %q", args)
	}
	got, err := io.ReadAll(stdin)
	if err != nil || string(got) != want {
		t.Errorf("%d bytes of standard input, not %d: %v", len(got), len(want), err)
	}
	if ctx.Err() != nil {
		t.Errorf("ended while the caller waits: %v", context.Cause(ctx))
	}
	in.Close()
	<-ctx.Done()
	if err := context.Cause(ctx); !errors.Is(err, transport.ErrGone) {
		t.Errorf("cause %v", err)
	}
}

// If the caller disappears in the middle of its input, reading the input returns an error.
func TestInputBroken(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ in string }{
		"in a chunk":      {"{\"args\":[\"x\"],\"protocol\":2}\nff\r\nshort"},
		"between chunks":  {"{\"args\":[\"x\"],\"protocol\":2}\n2\r\nok\r\n"},
		"not even begun":  {"{\"args\":[\"x\"],\"protocol\":2}\n"},
		"of another kind": {"{\"args\":[\"x\"],\"protocol\":2}\nhello there\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, _, stdin, err := transport.Accept(t.Context(), strings.NewReader(tc.in))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(stdin); err == nil {
				t.Errorf("read %q as complete input", got)
			}
		})
	}
}

func TestAcceptRefuses(t *testing.T) {
	t.Parallel()
	for name, in := range map[string]string{
		"nothing":       "",
		"no line":       `{"args":["x"]}`,
		"no JSON":       "node status\n",
		"no arguments":  "{\"args\":[],\"protocol\":2}\n",
		"another field": "{\"args\":[\"x\"],\"protocol\":2,\"env\":[\"LD_PRELOAD=x\"]}\n",
		"endless":       strings.Repeat("x", 2<<20),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, args, _, err := transport.Accept(t.Context(), strings.NewReader(in)); !errors.Is(err, transport.ErrRequest) {
				t.Errorf("accepted %q: %v", args, err)
			}
		})
	}
}

// The error is extracted from standard error. The rest is passed on without control
// characters.
func TestOutcome(t *testing.T) {
	t.Parallel()
	var rest bytes.Buffer
	o := transport.NewOutcome("cp1", &rest)
	for _, part := range []string{"one\ntw", "o \x1b[31mred\n{\"message_type\":\"exit_error\",\"code\":6,\"mess", "age\":\"no \\u001b[2Jspace\",\"hint\":\"make room\"}\n"} {
		if _, err := io.WriteString(o, part); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := rest.String(), "one\ntwo [31mred\n"; got != want {
		t.Errorf("rest %q, want %q", got, want)
	}
	var exit *transport.ExitError
	if err := o.Err(6); !errors.As(err, &exit) || exit.Code != 6 || exit.Error() != "cp1: no [2Jspace" || exit.Hint() != "make room" {
		t.Errorf("error %#v", exit)
	}
	if err := transport.NewOutcome("cp1", nil).Err(0); err != nil {
		t.Error(err)
	}
}

// The sentinels of an error on a node are found by their reasons, whatever the message is.
func TestOutcomeWithReasons(t *testing.T) {
	t.Parallel()
	o := transport.NewOutcome("cp1", nil)
	if _, err := io.WriteString(o, `{"message_type":"exit_error","message":"reworded","reason":"run-locked","causes":["transfer-damaged"]}`); err != nil {
		t.Fatal(err)
	}
	if err := o.Err(1); reason.Of(err) != reason.RunLocked || !errors.Is(err, transport.ErrDigest) || errors.Is(err, transport.ErrConnection) {
		t.Errorf("got the reasons %q, want run-locked and transfer-damaged", reason.All(err))
	}
}

// Of a crash, the reason and the place are kept.
func TestOutcomeOfCrash(t *testing.T) {
	t.Parallel()
	const begin = "panic: runtime error: slice bounds out of range [1:0]\ngoroutine 1 [running]:\nnode.startedAs(...)\n\trunning.go:60"
	o := transport.NewOutcome("cp1", nil)
	_, _ = io.WriteString(o, "a warning\n"+begin+strings.Repeat("\ncaller()", 100)+"\n\tmain.go:17\n")
	var exit *transport.ExitError
	if err := o.Err(2); !errors.As(err, &exit) || exit.Code != 1 {
		t.Fatalf("error %#v", err)
	}
	if text := exit.Error(); !strings.HasPrefix(text, "cp1: the program has crashed: "+begin) || strings.Contains(text, "main.go") {
		t.Errorf("error %s", text)
	}
}

// If a program dies without an error, its last line is kept.
func TestOutcomeWithoutError(t *testing.T) {
	t.Parallel()
	o := transport.NewOutcome("cp1", nil)
	_, _ = io.WriteString(o, "fatal: out of memory\n\n")
	if err := o.Err(2); err == nil || err.Error() != "cp1: fatal: out of memory" {
		t.Errorf("error %v", err)
	}
}

// The releases without a protocol number refuse a request that contains one, with this line.
func TestOutcomeOfProgramWithoutProtocol(t *testing.T) {
	t.Parallel()
	o := transport.NewOutcome("cp1", nil)
	_, err := io.WriteString(o, `{"message_type":"exit_error","code":2,"message":"not a request of a transport: no arguments in its first line","reason":"other"}`+"\n")
	if err != nil {
		t.Fatal(err)
	}
	if err := o.Err(2); !errors.Is(err, transport.ErrProtocol) || !errors.Is(err, transport.ErrProgram) {
		t.Errorf("got %v, want ErrProtocol and ErrProgram", err)
	}
}

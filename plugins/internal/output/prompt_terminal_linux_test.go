package output_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// askTwice is the program of TestAsk. At SIGUSR1, it prints a message, and then "printed" on the standard output.
func askTwice() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	ctx, streams := output.WithTerminal(ctx, output.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr})
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	go func() {
		<-signals
		fmt.Fprintln(streams.ErrOut, "progress")
		fmt.Fprint(streams.Out, "printed")
	}()
	fmt.Fprint(streams.ErrOut, "50%")
	for _, question := range []string{"password: ", "code: "} {
		answer, err := output.TerminalOf(ctx).Ask(ctx, question, false)
		fmt.Fprintln(streams.ErrOut, len(answer), err)
	}
}

// An answer is not shown, messages wait for it, and Ctrl-C leaves a terminal with echo.
func TestAsk(t *testing.T) {
	t.Parallel()
	if os.Getenv("TEST_ASKS") != "" {
		askTwice()
		return
	}
	tty, person := terminal(t)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestAsk$")
	cmd.Env = append(os.Environ(), "TEST_ASKS=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	expect := func(want string) {
		t.Helper()
		for got, b := "", make([]byte, 1); got != want; {
			_, err := person.Read(b)
			if got += strings.Trim(string(b), "\r"); err != nil || !strings.HasPrefix(want, got) {
				t.Fatalf("got %q, want %q: %v", got, want, err)
			}
		}
	}
	expect("50%\npassword: ")
	if err := cmd.Process.Signal(syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	expect("printed")
	fmt.Fprintln(person, "secret")
	expect("\nprogress\n6 <nil>\ncode: ")
	fmt.Fprint(person, "12\x03")
	expect("\n0 context canceled\n")
	if state, err := unix.IoctlGetTermios(int(person.Fd()), unix.TCGETS); err != nil || state.Lflag&unix.ECHO == 0 {
		t.Errorf("the echo is off: %v", err)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

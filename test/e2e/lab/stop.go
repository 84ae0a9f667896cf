package lab

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Stopat is the name for the program test/e2e/stopat in Options.Programs.
const Stopat = "stopat"

// killed is the exit code of stopat if it has killed the program.
const killed = 128 + 9

// RunUntil runs a command that writes a journal, and kills it with SIGKILL when the journal reaches a line.
// line is a line number, or an event and the beginning of a step's name, such as intent:stage/. RunUntil
// reports whether the line was reached.
func (n *Node) RunUntil(t etcdtest.T, line string, args ...string) (r Result, reached bool) {
	t.Helper()
	r = n.Run(t, append([]string{Stopat, line}, args...)...)
	return r, r.Code == killed
}

// RunHeld runs a command that writes a journal, stops it when the journal reaches a line, calls do, and
// lets the command continue.
func (n *Node) RunHeld(t etcdtest.T, line string, do func(), args ...string) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var stdout, errorOutput bytes.Buffer
	cmd := n.command(ctx, append([]string{Stopat, "-hold", line}, args...)...)
	cmd.Stdout = &stdout
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatalf("%v", err)
	}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatalf("%v", err)
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v", err)
	}
	held := false
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if held || lines.Text() != "stopat: held" {
			fmt.Fprintln(&errorOutput, lines.Text())
			continue
		}
		held = true
		do()
		stdin.Close()
	}
	_ = cmd.Wait() // the result contains the exit code
	r := Result{stdout.String(), errorOutput.String(), code(cmd.ProcessState), time.Since(began)}
	if !held || ctx.Err() != nil {
		t.Fatalf("%s: held at %s: %v, %v; it ended with %d\n%s%s", strings.Join(args, " "), line, held, ctx.Err(), r.Code, r.Stdout, r.Stderr)
	}
	return r
}

// PowerOffAt runs a command that writes a journal, and cuts the node's power when the journal reaches a
// line.
func (n *Node) PowerOffAt(t etcdtest.T, line string, args ...string) {
	t.Helper()
	n.RunHeld(t, line, func() { n.PowerOff(t) }, args...)
}

// Eventually calls ask until it returns nil, but not longer than timeout. Otherwise it returns the last
// error. It pauses longer after slow calls, which would take the processors from the cluster that it waits for.
func Eventually(ctx context.Context, timeout time.Duration, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var err error
	for {
		began := time.Now()
		if e := ask(ctx); e == nil {
			return nil
		} else if ctx.Err() == nil || err == nil {
			err = e // keep the previous error, because the new one only reports the timeout
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("not in %v: %w", timeout, err)
		case <-time.After(min(100*time.Millisecond+2*time.Since(began), 2*time.Second)):
		}
	}
}

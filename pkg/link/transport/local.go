package transport

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
)

// Local is this machine.
type Local struct {
	name    string
	program string
}

// NewLocal returns this machine, with its name and the path of the program.
func NewLocal(name, program string) *Local { return &Local{name, program} }

// Name implements Node.
func (n *Local) Name() string { return n.name }

// Run implements Node.
func (n *Local) Run(ctx context.Context, c Command) error {
	in := NewInput(c)
	defer in.Close()

	out := NewOutcome(n.name, c.Stderr)
	cmd := exec.CommandContext(ctx, n.program, AgentVerb)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return fmt.Errorf("%s: %w: %w", n.name, ErrProgram, err)
	}

	cmd.Stdout = c.Stdout
	cmd.Stderr = out
	cmd.Cancel = stdin.Close // tells the agent to stop
	cmd.WaitDelay = StopTime
	cmd.SysProcAttr = Unattended()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%s: %w: %w", n.name, ErrProgram, err)
	}

	go Feed(stdin, in)
	err = cmd.Wait()

	var exit *exec.ExitError
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &exit) && exit.Exited():
		return out.Err(exit.ExitCode())
	}
	return fmt.Errorf("%s: %w: %w", n.name, ErrConnection, err)
}

// Leave implements Node.
func (n *Local) Leave(ctx context.Context, j Job) error {
	return Detach(ctx, n, j)
}

// Close implements Node.
func (n *Local) Close() error { return nil }

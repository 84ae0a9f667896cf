package nodeapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// request is a simple request, which package nodeserver answers.
type request struct {
	name    string
	input   any           // is sent as JSON; nil for none
	timeout time.Duration // for each attempt
	repeat  repetition

	piped  bool // the input is large or secret, so it is sent on standard input; not with replay
	rooted bool // the input names files that a confined helper pod has not mounted
}

// invocation is a command below "node".
type invocation struct {
	args    arguments
	timeout time.Duration // for each attempt
	repeat  repetition
	stdin   []byte    // nil for none
	stderr  io.Writer // for warnings; nil discards them
}

// name returns the name of the command, or of its request.
func (i invocation) name() string {
	if i.args[0] == "request" {
		return i.args[1]
	}
	return i.args[0]
}

// invocation returns the command that takes a request to a node.
func (r request) invocation(n transport.Node) (invocation, error) {
	i := invocation{args: command("request", r.name), timeout: r.timeout, repeat: r.repeat}
	text, err := json.Marshal(r.input)
	if r.piped {
		i.args = i.args.with("-")
		i.stdin = text
	} else if r.input != nil {
		i.args = i.args.with(string(text))
	}
	if r.rooted {
		i.args = i.args.root(n)
	}
	return i, err
}

// repetition is the way in which a request is safe to repeat after the link has dropped.
type repetition int

const (
	// runAgain is for a command that may run twice, even simultaneously.
	runAgain repetition = iota
	// replayOrRestart is for a command that may run again only if the drop has interrupted it.
	replayOrRestart
	// replay is for a command that has to run to its end, once. It has no input.
	replay
	// untilRemoved is runAgain for a command that removes the program. It ends if the program is missing, because the next
	// attempt would copy it again.
	untilRemoved
)

// replayIf returns the repetition of a command that may be a dry run.
func replayIf(changes bool) repetition {
	if changes {
		return replay
	}
	return runAgain
}

// send runs a command, and returns its output, also if the command fails.
func (c Client) send(ctx context.Context, r invocation) (out []byte, err error) {
	command := transport.Command{Args: commandLine(r.args), Stderr: r.stderr, Hints: hint.TargetOf(ctx)}
	command.Hints.Node = c.node.Name()
	if r.repeat == replay || r.repeat == replayOrRestart {
		command.Once = transport.NewOnce()
		command.Once.Outlives = r.repeat == replay
	}

	err = c.repeat(ctx, r.name(), r.timeout, func(ctx context.Context) (err error) {
		if r.stdin != nil {
			command.Stdin = bytes.NewReader(r.stdin)
		}

		if r.repeat == replay {
			out, err = answerOfOutliving(ctx, c.node, command)
		} else {
			out, err = answerOf(ctx, c.node, command)
		}

		if r.repeat == untilRemoved && errors.As(err, new(nodeprogram.RemovedError)) {
			return transport.Lasting(err)
		}
		return err
	})
	return out, err
}

// Start starts a job on the node, where it runs detached.
func (c Client) Start(ctx context.Context, job transport.Job) error {
	return c.repeat(transport.WithOnce(ctx, transport.NewOnce()), "leave", startTimeout, func(ctx context.Context) error { return c.node.Leave(ctx, job) })
}

// repeat makes the attempts of the command with a name. Each has the time limit.
func (c Client) repeat(ctx context.Context, name string, timeout time.Duration, attempt func(context.Context) error) error {
	return transport.Bridge(ctx, c.node.Name(), func(func()) error {
		limited, cancel := task.WithTimeout(ctx, timeout)
		defer cancel()
		err := attempt(limited)
		if err != nil && ctx.Err() == nil && limited.Err() != nil {
			return transport.Lasting(fmt.Errorf("%s: %w: node %s did not end within %s", c.node.Name(), transport.ErrConnection, name, timeout))
		}
		return err
	})
}

// do sends a request without an answer.
func (c Client) do(ctx context.Context, r request) error {
	_, err := c.raw(ctx, r)
	return err
}

// raw sends a request, and returns its answer without decoding it.
func (c Client) raw(ctx context.Context, r request) ([]byte, error) {
	i, err := r.invocation(c.node)
	if err != nil {
		return nil, err
	}
	return c.send(ctx, i)
}

// ask sends a request, and returns its answer.
func ask[T any](ctx context.Context, c Client, r request) (answer T, err error) {
	i, err := r.invocation(c.node)
	if err != nil {
		return answer, err
	}
	return invoke[T](ctx, c, i)
}

// invoke runs a command, and decodes the JSON that it prints. A command that fails may have printed an answer, too.
func invoke[T any](ctx context.Context, c Client, r invocation) (answer T, err error) {
	out, err := c.send(ctx, r)
	if err != nil && !errors.As(err, new(*transport.ExitError)) {
		return answer, err
	}
	if invalid := json.Unmarshal(out, &answer); invalid != nil && err == nil {
		err = fmt.Errorf("%s: answer to node %s: %w", c.node.Name(), r.name(), invalid)
	}
	return answer, err
}

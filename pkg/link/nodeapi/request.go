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

// request is a command below "node".
type request struct {
	args    []string
	timeout time.Duration // for each attempt
	repeat  repetition
	stdin   []byte    // nil for none
	stderr  io.Writer // for warnings; nil discards them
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
func (c Client) send(ctx context.Context, r request) (out []byte, err error) {
	command := transport.Command{Args: commandLine(r.args), Stderr: r.stderr, Hints: hint.TargetOf(ctx)}
	command.Hints.Node = c.node.Name()
	if r.repeat == replay || r.repeat == replayOrRestart {
		command.Once = transport.NewOnce()
		command.Once.Outlives = r.repeat == replay
	}

	err = c.repeat(ctx, r.args[0], r.timeout, func(ctx context.Context) (err error) {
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

// do runs a command whose output does not matter.
func (c Client) do(ctx context.Context, r request) error {
	_, err := c.send(ctx, r)
	return err
}

// ask runs a command, and decodes the JSON that it prints. A command that fails may have printed an answer, too.
func ask[T any](ctx context.Context, c Client, r request) (answer T, err error) {
	out, err := c.send(ctx, r)
	if err != nil && !errors.As(err, new(*transport.ExitError)) {
		return answer, err
	}
	if invalid := json.Unmarshal(out, &answer); invalid != nil && err == nil {
		err = fmt.Errorf("%s: answer to node %s: %w", c.node.Name(), r.args[0], invalid)
	}
	return answer, err
}

package nodeapi

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// SweepRequest is the request of Sweep and SweepExceptProgram.
type SweepRequest struct {
	KeepProgram bool // keep the running program
}

// Sweep removes the uploads and programs that are not in use. It refuses while a run is unfinished, or during a Hold.
func (c Client) Sweep(ctx context.Context) (agent.Swept, error) {
	swept, err := ask[agent.Swept](ctx, c, request{name: "sweep", timeout: checkTimeout, repeat: untilRemoved})
	if program, is := errors.AsType[nodeprogram.RemovedError](err); is { // an answer was lost; a node removes the programs last
		return agent.Swept{Removed: []string{program.Path}}, nil
	}
	return swept, err
}

// SweepExceptProgram is Sweep, but keeps this version of the program for the next command.
func (c Client) SweepExceptProgram(ctx context.Context) (agent.Swept, error) {
	return ask[agent.Swept](ctx, c, request{name: "sweep", input: SweepRequest{KeepProgram: true}, timeout: checkTimeout})
}

// CheckSweep returns the error with which Sweep would refuse.
func (c Client) CheckSweep(ctx context.Context) error {
	return c.do(ctx, request{name: "check-sweep", timeout: Timeout})
}

// SweptAgents lists the jobs whose static pods were removed.
type SweptAgents struct {
	Jobs []string `json:"jobs"`
}

// SweepAgents removes the static pods of jobs that have ended.
func (c Client) SweepAgents(ctx context.Context) (SweptAgents, error) {
	return ask[SweptAgents](ctx, c, request{name: "sweep-agents", timeout: checkTimeout})
}

// Hold protects the files on the node from Sweep, until ctx ends. The protection pauses during an outage of the link.
func (c Client) Hold(ctx context.Context) error {
	return transport.Bridge(transport.WithEndlessOutage(ctx), c.node.Name(), func(func()) error {
		return c.node.Run(ctx, transport.Command{Args: commandLine(command("hold")), Stdin: &beats{stop: ctx.Done()}})
	})
}

// beatInterval is the interval at which a workstation shows the nodes that it is still at work.
const beatInterval = time.Second

// beats is an input with one byte at its start, and one after each beatInterval, until stop is closed.
type beats struct {
	stop <-chan struct{}
	wait time.Duration // before the next byte
}

func (b *beats) Read(p []byte) (int, error) {
	select {
	case <-b.stop:
		return 0, io.EOF
	case <-time.After(b.wait):
		b.wait = beatInterval
		return copy(p, "\n"), nil
	}
}

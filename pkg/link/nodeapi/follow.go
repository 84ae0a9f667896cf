package nodeapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Line is a line of the output of node follow: a record, or, in the last line, the state of the run or the
// reason why there is no run.
type Line struct {
	Record *journal.Record `json:"record,omitempty"`
	State  *Run            `json:"state,omitempty"`
	Absent string          `json:"absent,omitempty"`
}

const (
	// Reconnect is the time between two questions about a run on which no process works.
	Reconnect = time.Second
	// appearTimeout limits how long a run may take to begin. It reads the snapshot first.
	appearTimeout = 10 * time.Minute
)

// Follow calls take for each event of a run on a node, until the run has ended or ctx ends. If the
// connection breaks, or if no process works on the run, it connects again, and repeats all records.
// job is the name of the job that creates the run, or "". If job is given,
// Follow returns if the job has ended without creating the run.
func (c Client) Follow(ctx context.Context, run, job string, take func(RunEvent)) {
	args := commandLine(command("follow", run).flag("appear-timeout", appearTimeout.String()).flag("job", job))
	for ctx.Err() == nil {
		var o *lines
		err := transport.Bridge(transport.WithEndlessOutage(ctx), c.node.Name(), func(func()) error {
			o = &lines{ctx: ctx, take: take}
			return c.followOnce(ctx, args, o)
		})
		if o.finished {
			return
		}

		pause := Reconnect
		if errors.Is(err, transport.ErrConnection) { // a login was rejected, and hosts ban clients that try too often
			pause = 10 * Reconnect
		}
		task.Wait(ctx, pause)
	}
}

// followOnce follows a run through one connection. It also reports its error as an event.
func (c Client) followOnce(ctx context.Context, args []string, o *lines) error {
	err := c.node.Run(ctx, transport.Command{Args: args, Stdout: o})
	switch {
	case o.finished:
		return nil
	case err == nil && !o.ended:
		err = fmt.Errorf("%w: %s reports no progress", transport.ErrConnection, c.node.Name())
	}
	if err != nil && ctx.Err() == nil {
		o.take(RunEvent{Lost: err})
	}
	return err
}

// lines parses the output of node follow.
type lines struct {
	ctx      context.Context //nolint:containedctx // of one call
	take     func(RunEvent)
	rest     []byte // incomplete last line
	ended    bool   // the last line was received
	finished bool   // the run has ended, and will not continue
}

func (o *lines) Write(p []byte) (int, error) {
	n := len(p)
	for {
		before, after, whole := bytes.Cut(p, []byte("\n"))
		if len(o.rest)+len(before) > int(bounded.NodeMessage) {
			return 0, errors.New("line without an end")
		}
		o.rest = append(o.rest, before...)
		if !whole {
			return n, nil
		}

		o.line(o.rest)
		o.rest = nil
		p = after
	}
}

func (o *lines) line(text []byte) {
	var l Line
	if o.ctx.Err() != nil || json.Unmarshal(text, &l) != nil {
		return // the caller has stopped, or the line is from a later version of the program, or incomplete
	}

	switch {
	case l.State != nil:
		o.ended = true
		o.finished = l.State.Finished()
	case l.Absent != "":
		o.ended = true
		o.finished = true
	case l.Record == nil:
		return
	}

	o.take(RunEvent{Record: l.Record, End: l.State, Absent: l.Absent})
}

package clusterrestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

const (
	// goTimeout limits how long it may take until all nodes have the signal to continue. Until
	// the last node has it, the first ones wait with everything stopped.
	goTimeout = 30 * time.Second
	// rollbackTimeout limits how long the nodes may take to roll back and start the old
	// control plane.
	rollbackTimeout = 10 * time.Minute
)

// tell sends a signal to the run on a node. As long as the node cannot be reached, or
// the run has not begun, it tries again, until ctx ends.
func (d *driver) tell(ctx context.Context, name string, signal journal.Signal) error {
	for {
		err := nodeapi.On(d.nodes[name]).Tell(transport.WithEndlessOutage(ctx), d.run, signal)
		if answered := err == nil || errors.As(err, new(*transport.ExitError)); answered && !nodeapi.IsUnknownRun(err) {
			return err
		}
		task.Wait(ctx, nodeapi.Reconnect)
		if ctx.Err() != nil {
			return err
		}
	}
}

// tellAll sends a signal to several nodes at the same time, and handles events meanwhile. It stops
// trying to reach a node that reports that the run does not exist.
func (d *driver) tellAll(ctx context.Context, names []string, signal journal.Signal) map[string]error {
	answers := make(chan map[string]error, 1)
	limits := map[string]context.Context{}
	stop := map[string]context.CancelFunc{}
	for _, name := range names {
		limits[name], stop[name] = context.WithCancel(ctx)
		defer stop[name]()
	}

	go func() {
		answers <- each(names, func(name string) error { return d.tell(limits[name], name, signal) })
		d.Wake()
	}()

	var failed map[string]error
	// This ends when all answers have arrived. d.tell returns at the latest when ctx ends.
	_ = d.Until(context.WithoutCancel(ctx), func() (bool, error) {
		for _, name := range names {
			if d.Status[name].Absent != "" {
				stop[name]()
			}
		}
		select {
		case failed = <-answers:
			return true, nil
		default:
			return false, nil
		}
	})
	return failed
}

// tellGo sends all nodes the signal to continue. As soon as the first node has it, a failure has to be
// rolled back.
func (d *driver) tellGo(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	d.Progress.Phase("go")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), goTimeout)
	defer cancel()

	failed := d.tellAll(ctx, d.names, journal.Go)
	for name := range failed {
		if d.Status[name].Gone { // the node has received the signal; only its answer was lost
			delete(failed, name)
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("not all nodes could receive the signal to continue: %w", errors.Join(inOrder(failed)...))
	}
	return nil
}

// giveUp undoes a restore before the signal to continue.
func (d *driver) giveUp(ctx context.Context, cause error) (*Result, error) {
	limit := 2 * nodeapi.Timeout
	if d.StopFirst {
		limit = rollbackTimeout
	}
	left := d.abort(ctx, limit)

	err := fmt.Errorf("%w: %w", ErrNothingStopped, cause)
	switch {
	case d.StopFirst && len(left) > 0: // these nodes may have stopped their control planes
		return d.judge(cause)
	case !d.result().Stopped.IsZero():
		return d.result(), d.rolledBack(cause)
	case len(left) > 0 && d.NoRollback:
		err = hint.New(err, "--no-rollback leaves %s unchanged; to roll back anyway: %s", strings.Join(left, " and "), d.spell(hint.Plugin("rollback", d.run)))
	case len(left) > 0:
		err = hint.New(err, "%s could not be reached: if the restore has started there, it waits for at most %s, and then ends by itself. To continue it: %s; if that restores nothing, %s",
			strings.Join(left, " and "), d.Hold, d.spell(hint.Plugin("resume", d.run)), hint.Again())
	case d.begun && reason.Has(cause, reason.NoConnection), hint.Of(cause) == "" && ctx.Err() == nil:
		err = hint.New(err, "%s", d.retry(cause))
	}
	return d.result(), err
}

// rollBack undoes a restore after some nodes may have stopped their control planes.
func (d *driver) rollBack(ctx context.Context, cause error) (*Result, error) {
	if left := d.abort(ctx, rollbackTimeout); len(left) == len(d.names) && ctx.Err() != nil {
		return d.result(), errors.Join(d.left(), cause)
	}
	return d.judge(cause)
}

// abort sends all nodes the signal to roll back, and waits until they have, up to a time limit. It
// returns the nodes that may not have rolled back.
func (d *driver) abort(ctx context.Context, limit time.Duration) (left []string) {
	if !d.begun {
		return nil
	}

	d.rollBackFromNow(nil)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()

	failed := d.tellAll(ctx, d.names, journal.Abort)
	_ = d.Until(ctx, func() (bool, error) {
		d.intervene(ctx)
		return !slices.ContainsFunc(d.names, func(name string) bool {
			reached := failed[name] == nil || nodeapi.IsRefused(failed[name]) // a node refuses after its commit
			return reached && !d.hasEnded(name)
		}), nil
	})

	for _, name := range d.names {
		if !d.Status[name].Done() {
			left = append(left, name)
		}
	}
	return left
}

// rollBackFromNow replaces the jobs of all nodes by rollbacks, which run if a job has to be restarted.
// rolledBack are the members that have rolled back already.
func (d *driver) rollBackFromNow(rolledBack []string) {
	d.Progress.Phase("back")
	d.aborted = true
	for _, name := range d.names {
		d.jobs[name] = nodeapi.Rollback{Run: d.run, Quiet: true, Settings: d.Settings, RolledBack: rolledBack}.Job(jobName(d.run) + "-back")
	}
}

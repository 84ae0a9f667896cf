package clusterrestore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// maxRestarts limits how often the job of a node is restarted after its process has ended. After that, the job needs
// the user.
const maxRestarts = 3

// watch waits until all nodes have ended, and returns the result. The nodes do not
// depend on it.
func (d *driver) watch(ctx context.Context) (*Result, error) {
	d.Progress.Phase("restore")
	watching, cancel := context.WithTimeout(ctx, d.Watch)
	defer cancel()
	err := d.Until(watching, func() (bool, error) {
		d.intervene(watching)
		return d.ended(), nil
	})

	switch {
	case err == nil:
		return d.judge(nil)
	case ctx.Err() != nil:
		return d.result(), fmt.Errorf("%w: %w", d.left(), ctx.Err())
	}
	return d.judge(fmt.Errorf("not finished within %s", d.Watch))
}

// intervene does what the workstation can do for the nodes: it releases the leases, runs hooks, tells all nodes
// if one of them rolls back, and restarts jobs whose processes have ended.
func (d *driver) intervene(ctx context.Context) {
	if names := d.dueRelease(); len(names) > 0 {
		go d.tellRelease(ctx, names)
	}
	d.fireReached(ctx)

	if !d.aborted && d.oneIsBack() {
		// The nodes also tell each other, but this may be faster.
		d.aborted = true
		for _, name := range d.names {
			if s := d.Status[name]; !s.Done() && !s.GoingBack {
				go func() {
					ctx, cancel := context.WithTimeout(ctx, nodeapi.Timeout)
					defer cancel()
					_ = d.tell(ctx, name, journal.Abort)
				}()
			}
		}
	}

	for _, name := range d.names {
		s := d.Status[name]
		if s.Still && !d.needsPerson(name) && !d.isRestarting(name) {
			d.restarts[name]++
			s.Still = false // until the next event
			left := make(chan struct{})
			d.restarting[name] = left
			go func() {
				defer close(left)
				_ = d.startJob(ctx, name)
			}()
		}
	}
}

// oneIsBack reports whether a node rolls back, or has done so, and none has committed.
func (d *driver) oneIsBack() bool {
	back := false
	for _, s := range d.Status {
		if s.Committed {
			return false
		}
		back = back || s.GoingBack || s.Outcome == string(journal.RolledBack)
	}
	return back
}

// needsPerson reports whether it would be useless to restart the job of a node again. A failure from
// before the run was resumed does not count, because the job that was started since may succeed.
func (d *driver) needsPerson(name string) bool {
	s := d.Status[name]
	failedAgain := s.Event == string(journal.Failed) && s.Since.Truncate(time.Second).After(d.old[name])
	keepsDying := d.restarts[name] >= maxRestarts && !d.isRestarting(name)
	return failedAgain || keepsDying
}

// isRestarting reports whether the job of a node is being restarted. Meanwhile the node may
// still report that no process is working on the run.
func (d *driver) isRestarting(name string) bool {
	left, began := d.restarting[name]
	if !began {
		return false
	}
	select {
	case <-left:
		return false
	default:
		return true
	}
}

// hasEnded reports whether the run on a node has ended, or will not continue without the user.
func (d *driver) hasEnded(name string) bool {
	s := d.Status[name]
	if s.Done() {
		return true
	}
	return s.Still && d.needsPerson(name)
}

// ended reports whether no node is worth waiting for any more.
func (d *driver) ended() bool {
	for _, name := range d.names {
		s := d.Status[name]
		switch {
		case d.hasEnded(name):
		case s.Refused && time.Since(s.LostSince) > d.Straggler:
		case s.Lost != "" && time.Since(s.LostSince) > d.Straggler && time.Since(d.Changed) > d.Straggler && d.othersEnded(name):
		default:
			return false
		}
	}
	return true
}

// othersEnded reports whether all other nodes that can be reached have ended, and at least one has. A node that is
// reached through an API server is only compared with others of this kind: if none of them can be reached, no API
// server serves yet.
func (d *driver) othersEnded(name string) bool {
	ended := false
	for _, other := range d.names {
		switch {
		case other == name, d.throughServer(name) && !d.throughServer(other):
		case d.hasEnded(other):
			ended = true
		case d.Status[other].Lost == "":
			return false
		}
	}
	return ended
}

func (d *driver) throughServer(name string) bool { return needsServer(d.nodes[name]) }

// needsServer reports whether a node is reached through an API server.
func needsServer(n transport.Node) bool {
	_, is := n.(interface{ ThroughServer() })
	return is
}

// Phases returns the phases of a node, in order.
func Phases() (all []string) {
	for _, step := range noderestore.Steps() {
		phase, _, _ := strings.Cut(step, "/")
		if !slices.Contains(all, phase) {
			all = append(all, phase)
		}
	}
	return all
}

// fireReached runs the hooks of phases that all nodes have finished. The nodes do not
// wait for them.
func (d *driver) fireReached(ctx context.Context) {
	through := len(Phases())
	for _, s := range d.Status {
		endedEarly := s.Outcome != "" && s.Outcome != string(journal.Complete)
		if s.GoingBack || endedEarly {
			return // later phases will not be reached
		}
		if s.Outcome == "" {
			through = min(through, max(0, slices.Index(Phases(), s.Phase)))
		}
	}

	for i, phase := range Phases()[:through] {
		for _, when := range []string{"after-" + phase, "before-" + next(i)} {
			if err := d.fire(ctx, when); err != nil {
				d.Progress.Warn(err)
			}
		}
	}
}

func next(i int) string {
	if i+1 < len(Phases()) {
		return Phases()[i+1]
	}
	return "" // there is no such hook
}

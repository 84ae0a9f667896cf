package fleet

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// RunDriver follows a run on its nodes. Start and Wake may be called at any time, the other methods only by one goroutine.
type RunDriver struct {
	Status  map[string]*nodeapi.RunStatus // by the names of the nodes
	Changed time.Time                     // last change of any node's status

	run    string // ID of the decision
	nodes  map[string]transport.Node
	events chan nodeapi.RunEvent
	woken  chan struct{}
	notify func(e nodeapi.RunEvent, changed bool)
}

// NewRunDriver returns the driver for a run on the nodes with these names. It calls notify after it has applied an event
// to the status of its node. changed is false for an event that it has seen before.
func NewRunDriver(run string, names []string, nodes map[string]transport.Node, notify func(e nodeapi.RunEvent, changed bool)) *RunDriver {
	d := &RunDriver{Status: map[string]*nodeapi.RunStatus{}, run: run, nodes: nodes, events: make(chan nodeapi.RunEvent), woken: make(chan struct{}, 1), notify: notify}
	for _, name := range names {
		d.Status[name] = &nodeapi.RunStatus{Node: name}
	}
	return d
}

// Start starts a job on a node, where it runs detached.
func (d *RunDriver) Start(ctx context.Context, name string, job transport.Job) error {
	ctx, cancel := context.WithTimeout(ctx, nodeapi.Timeout)
	defer cancel()
	return nodeapi.On(d.nodes[name]).Start(transport.WithEndlessOutage(ctx), job)
}

// Follow receives the events of all nodes in the background, until ctx ends. job returns the name of the job that
// creates the run on a node, or "".
func (d *RunDriver) Follow(ctx context.Context, job func(name string) string) {
	for name := range d.Status {
		go nodeapi.On(d.nodes[name]).Follow(ctx, d.run, job(name), func(e nodeapi.RunEvent) {
			e.Node = name
			select {
			case d.events <- e:
			case <-ctx.Done():
			}
		})
	}
}

// Until applies events until done returns true or an error. It calls done after each event, and at least once a second.
func (d *RunDriver) Until(ctx context.Context, done func() (bool, error)) error {
	tick := time.NewTicker(nodeapi.Reconnect)
	defer tick.Stop()

	for {
		is, err := done()
		if err != nil {
			return err
		}
		if is {
			return nil
		}

		select {
		case e := <-d.events:
			d.Apply(e)
		case <-d.woken:
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Wake lets Until call done again immediately.
func (d *RunDriver) Wake() {
	select {
	case d.woken <- struct{}{}:
	default: // an earlier call has not been handled yet
	}
}

// Apply applies an event to the status of its node.
func (d *RunDriver) Apply(e nodeapi.RunEvent) {
	s := d.Status[e.Node]
	was := *s
	e.Apply(s)
	changed := *s != was // a new connection repeats all records
	if changed && e.Lost == nil {
		d.Changed = time.Now()
	}
	d.notify(e, changed)
}

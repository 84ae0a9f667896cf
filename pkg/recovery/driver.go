package recovery

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/runstate"
	"github.com/etcd-restore/etcd-restore/internal/settings"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// Options configure how a plan is carried out.
type Options struct {
	Snapshot string   // local file; "" is the path in the plan
	SHA256   string   // SHA-256 of that file; "" reads the file to compute it
	Ignore   []string // preflight checks whose errors become warnings

	Grace      time.Duration     `setting:"grace-period"` // time between SIGTERM and SIGKILL, for each container
	Serve      time.Duration     `setting:"timeout"`      // time limit for etcd, and for an API server, to serve
	Meet       time.Duration     `setting:"meet-timeout"` // time limit for the nodes to wait for each other
	Hold       time.Duration     `setting:"hold"`         // time limit for a staged node to wait for the signal to continue
	NoRollback bool              `setting:"no-rollback"`  // leave a failed node in its state
	More       settings.Settings // for the nodes, without a field of their own here, such as More.Sync

	Reach    time.Duration // how long a node may be silent before the nodes get the signal to continue
	Timeout  time.Duration `setting:"watch"`             // how long the nodes are watched after that
	Straggle time.Duration `setting:"straggler-timeout"` // how long a node may be silent after all others have ended

	Progress Progress
	Hooks    Hooks
	// Command returns the command line for a command of this program, such as "resume RUN",
	// with the flags that are needed to connect to the nodes.
	Command func(words string) string
}

// Progress receives the progress of the nodes. Its methods are called one at a time, except
// for Sent, which may be called at any time.
type Progress interface {
	transport.Progress
	Phase(name string) // called when a phase of the whole restore begins: upload, stage, go, ...
	Node(Status)       // called when the status of a node changes
	Warn(err error)    // called for errors that do not end the restore
}

// Hooks run commands of the user. when is before-PHASE or after-PHASE.
type Hooks interface {
	Fire(ctx context.Context, when string) error
}

// driver controls a run from the workstation.
type driver struct {
	Options
	run   string // ID of the decision
	names []string
	nodes Nodes

	downgrade string // from the decision

	jobs     map[string]transport.Job // jobs that continue the run on the nodes
	old      map[string]time.Time     // last change of a node's run before it was resumed, to the second
	status   map[string]*Status
	events   chan runstate.Event
	begun    bool                     // a job was started on a node
	changed  time.Time                // last change of any node's status
	fired    map[string]bool          // hooks that have run
	aborted  bool                     // all nodes got the signal to roll back
	restarts map[string]int           // number of restarts of a node's job
	leaving  map[string]chan struct{} // closed when the last restart of a node's job is complete
}

func newDriver(run string, nodes Nodes, names []string, o Options) *driver {
	d := &driver{
		Options: o, run: run, names: names, nodes: nodes, jobs: map[string]transport.Job{},
		old:    map[string]time.Time{},
		status: map[string]*Status{}, events: make(chan runstate.Event), fired: map[string]bool{}, restarts: map[string]int{}, leaving: map[string]chan struct{}{},
	}
	for _, name := range names {
		d.status[name] = &Status{Node: name, Phase: "upload"}
	}
	return d
}

// leave starts the job of a node, which then runs detached.
func (d *driver) leave(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return d.nodes[name].Leave(ctx, d.jobs[name])
}

// follow starts to follow the run on all nodes. job returns the name of the job that creates the
// run on a node, or "".
func (d *driver) follow(watching context.Context, job func(name string) string) {
	for _, name := range d.names {
		go runstate.Follow(watching, name, d.nodes[name], d.run, job(name), func(e runstate.Event) {
			select {
			case d.events <- e:
			case <-watching.Done():
			}
		})
	}
}

// until handles events until done returns true or an error.
func (d *driver) until(ctx context.Context, done func() (bool, error)) error {
	tick := time.NewTicker(runstate.Reconnect)
	defer tick.Stop()
	for {
		if is, err := done(); is || err != nil {
			return err
		}
		select {
		case e := <-d.events:
			d.update(e)
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// update applies an event to the status of its node.
func (d *driver) update(e runstate.Event) {
	s := d.status[e.Node]
	was := *s
	e.Apply(s)
	if e.Lost == nil && *s != was { // a node whose run has stopped repeats its last state
		d.changed = time.Now()
	}
	d.Progress.Node(*s)
}

// fire runs a hook, if it has not run yet.
func (d *driver) fire(ctx context.Context, when string) error {
	if d.Hooks == nil || d.fired[when] {
		return nil
	}
	d.fired[when] = true
	return d.Hooks.Fire(ctx, when)
}

// upload sends the snapshot and the nodes' plans to the nodes, runs the preflight checks there, and
// creates the jobs with the paths on the nodes. Nodes without an etcd do not get the snapshot.
func (d *driver) upload(ctx context.Context, p *Plan) error {
	d.Progress.Phase("upload")
	snapshot, err := d.snapshot(ctx, p)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "etcd-restore-") // only its owner has access
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	type arrived struct {
		name, plan string
		snapshot   []string // flags
	}
	paths := make(chan arrived, len(d.names))
	failed := each(d.names, func(name string) error {
		plan, err := d.writePlan(ctx, p, name, dir)
		if err != nil {
			return err
		}
		flags := []string{"--without-snapshot"}
		if p.hasEtcd(name) || p.Decision.Downgrade != "" { // the snapshot also shows the old manifests
			remoteSnapshot, err := transport.Send(ctx, d.nodes[name], snapshot, sent{name, d.Progress})
			if err != nil {
				return err
			}
			flags = []string{"--snapshot", remoteSnapshot}
		}
		remotePlan, err := transport.Send(ctx, d.nodes[name], plan, nil)
		if err != nil {
			return err
		}
		paths <- arrived{name, remotePlan, flags}
		return d.preflight(ctx, name, remotePlan, flags)
	})
	close(paths)
	for a := range paths {
		d.jobs[a.name] = d.job(a.plan, a.snapshot)
	}
	return errors.Join(inOrder(failed)...)
}

// snapshot returns the file to be sent. If it has changed since its SHA-256 was computed, the nodes
// report another SHA-256.
func (d *driver) snapshot(ctx context.Context, p *Plan) (transport.File, error) {
	path := cmp.Or(d.Snapshot, p.Decision.Snapshot.Path)
	if d.SHA256 == "" {
		return transport.OpenFile(ctx, path)
	}
	info, err := os.Stat(path)
	if err != nil {
		return transport.File{}, err
	}
	return transport.File{Path: path, Size: info.Size(), SHA256: d.SHA256}, nil
}

// writePlan writes the plan of a node to a temporary file, for transport.Send.
func (d *driver) writePlan(ctx context.Context, p *Plan, name, dir string) (transport.File, error) {
	text, err := p.node(name).Encode()
	if err != nil {
		return transport.File{}, err
	}
	f, err := os.CreateTemp(dir, "plan-") // not named after the node, because its name may be invalid in a path
	if err != nil {
		return transport.File{}, err
	}
	_, err = f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return transport.File{}, err
	}
	return transport.OpenFile(ctx, f.Name())
}

// sent reports progress under the name of the node's member.
type sent struct {
	name string
	to   transport.Progress
}

// Sent implements transport.Progress.
func (s sent) Sent(_ string, done, size int64) { s.to.Sent(s.name, done, size) }

// preflight runs all checks on a node after the snapshot was sent. The job repeats them, but its
// errors would be harder to report. It reads the snapshot, which can take minutes.
func (d *driver) preflight(ctx context.Context, name, plan string, snapshot []string) error {
	var found noderestore.Plan
	return ask(ctx, d.nodes[name], 10*askTimeout, nil, &found, slices.Concat([]string{"node", "plan", plan}, snapshot, d.ignoreFlags())...)
}

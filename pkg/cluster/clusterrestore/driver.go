package clusterrestore

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// Options configure how a plan is carried out.
type Options struct {
	settings.Settings
	Reach time.Duration // how long a node may be silent before the nodes get the signal to continue

	Progress Progress
	Hooks    Hooks // nil if the user has none
	// Command returns the command line for a command of this program, such as "resume RUN",
	// with the flags that are needed to connect to the nodes.
	Command func(words string) string
}

// spell returns the command line that Command gives to c.
func (o Options) spell(c hint.Command) string {
	return o.Command(strings.TrimPrefix(c.String(), hint.PluginName+" "))
}

// Progress receives the progress of the nodes. Its methods are called one at a time, except
// for Sent, which may be called at any time.
type Progress interface {
	transport.Progress
	Phase(name string)      // called when a phase of the whole restore begins: upload, stage, go, ...
	Node(nodeapi.RunStatus) // called when the status of a node changes
	Warn(err error)         // called for errors that do not end the restore
}

// Hooks run commands of the user. when is before-PHASE or after-PHASE.
type Hooks interface {
	Fire(ctx context.Context, when string) error
}

// driver controls a run from the workstation.
type driver struct {
	Options
	*fleet.RunDriver
	run   string // ID of the decision
	names []string
	nodes Nodes

	downgrade string   // from the decision
	excluded  []string // nodes that the plan leaves out; nil if the run is resumed
	release   leaseRelease
	checks    map[string]nodeapi.PlanRequest // repeat the preflight checks of the jobs

	jobs       map[string]transport.Job // jobs that continue the run on the nodes
	old        map[string]time.Time     // last change of a node's run before it was resumed, to the second
	begun      bool                     // a job was started on a node
	fired      map[string]bool          // hooks that have run
	aborted    bool                     // all nodes got the signal to roll back
	restarts   map[string]int           // number of restarts of a node's job
	restarting map[string]chan struct{} // closed when the last restart of a node's job is complete
}

func newDriver(run string, nodes Nodes, names []string, o Options) *driver {
	d := &driver{
		Options: o, run: run, names: names, nodes: nodes, jobs: map[string]transport.Job{}, checks: map[string]nodeapi.PlanRequest{},
		old:   map[string]time.Time{},
		fired: map[string]bool{}, restarts: map[string]int{}, restarting: map[string]chan struct{}{},
	}
	d.RunDriver = fleet.NewRunDriver(run, names, nodes, func(e nodeapi.RunEvent, _ bool) { d.Progress.Node(*d.Status[e.Node]) })
	for _, s := range d.Status {
		s.Phase = "upload"
	}
	return d
}

// startJob starts the job of a node.
func (d *driver) startJob(ctx context.Context, name string) error {
	return d.Start(ctx, name, d.jobs[name])
}

// fire runs a hook, if it has not run yet.
func (d *driver) fire(ctx context.Context, when string) error {
	if d.Hooks == nil || d.fired[when] {
		return nil
	}
	d.fired[when] = true
	return d.Hooks.Fire(ctx, when)
}

// upload sends the snapshot and the nodes' plans to the nodes, and creates the jobs with the paths on the nodes. Nodes
// without an etcd do not get the snapshot.
func (d *driver) upload(ctx context.Context, p *Plan, source fleet.UploadSource) error {
	d.Progress.Phase("upload")
	temp, err := scratch.New("")
	if err != nil {
		return err
	}
	defer temp.Discard()

	var reading sync.WaitGroup
	defer reading.Wait()
	reading.Go(func() { d.release = p.leaseRelease(ctx) })

	paths, err := fleet.Distribute(ctx, p.receivers(), source, fleet.DistributeOptions{
		Address: p.address, Progress: d.Progress, Warn: d.Progress.Warn,
	})
	if err != nil {
		return err
	}

	var mu sync.Mutex
	failed := each(d.names, func(name string) (err error) {
		plan, err := d.writePlan(ctx, p, name, temp)
		if err != nil {
			return err
		}

		plan.Urgent = p.Urgent
		job := nodeapi.Restore{Snapshot: paths[name], Ignore: p.Request.Ignore, Settings: d.Settings}
		if job.Plan, err = transport.Send(ctx, d.nodes[name], plan, nil); err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		d.jobs[name] = job.Job(jobName(d.run))
		d.checks[name] = nodeapi.PlanRequest{Plan: job.Plan, Snapshot: job.Snapshot, Ignore: p.Request.Ignore}
		return nil
	})
	return errors.Join(inOrder(failed)...)
}

// receivers returns the nodes that need the snapshot.
func (p *Plan) receivers() Nodes {
	nodes := Nodes{}
	for _, name := range p.Names() {
		if p.hasEtcd(name) || p.Decision.Downgrade != "" { // the snapshot also shows the old manifests
			nodes[name] = p.Members[name]
		}
	}
	return nodes
}

// writePlan writes the plan of a node to a temporary file, for transport.Send.
func (d *driver) writePlan(ctx context.Context, p *Plan, name string, dir *scratch.Dir) (transport.File, error) {
	text, err := p.node(name).Encode()
	if err != nil {
		return transport.File{}, err
	}
	f, err := os.CreateTemp(dir.Path, "plan-") // not named after the node, because its name may be invalid in a path
	if err != nil {
		return transport.File{}, err
	}
	_, err = f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return transport.File{}, err
	}
	return transport.OpenFile(ctx, f.Name())
}

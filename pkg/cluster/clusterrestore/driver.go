package clusterrestore

import (
	"context"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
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
// for Sent and Warn, which may be called at any time.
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

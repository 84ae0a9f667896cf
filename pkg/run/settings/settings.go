// Package settings defines the time limits and choices of a run. A workstation sends all of them to each node, as one JSON
// argument of its job.
//
// A new setting needs a field in Settings, a default, and a flag in plugins/etcdrestore/internal/cli/settings.go.
package settings

import (
	"context"
	"time"
)

// Settings controls how a plan is carried out. It is not stored in the plan, so a resumed run can have other values.
type Settings struct {
	Grace     time.Duration // from SIGTERM to SIGKILL, for each container or service
	Serve     time.Duration // how long to wait for etcd, and for the API server
	Meet      time.Duration // how long to wait until the other nodes have stopped, too
	Straggler time.Duration // how long to wait for the last members after the others have succeeded
	Sync      time.Duration // how long to wait until etcd has copied all data of the cluster
	Hold      time.Duration // how long a staged node waits for the signal to continue; 0: it needs no signal
	Watch     time.Duration // how long the workstation watches the nodes after that signal

	GraceChosen bool // the user has set Grace, so it also applies where it is useless
	NoRollback  bool // do not roll back a run that fails
	Urgent      bool // the cluster is down, so staging does not lower its priority; it has no flag
	StopFirst   bool // a new restore stops the control plane before it has the snapshot; it has no flag
}

const serveTimeout = 3 * time.Minute

// Defaults returns the default settings of a workstation.
func Defaults() Settings {
	return Settings{
		Grace: 2 * time.Second, Serve: serveTimeout, Meet: 2 * time.Minute, Straggler: time.Minute,
		Sync: 30 * time.Minute, Hold: 15 * time.Minute, Watch: 30 * time.Minute,
	}
}

// ServeFor returns Serve for a database of that many bytes, because etcd and the API server read all data before they serve.
// A limit below the default stays unchanged.
func (s Settings) ServeFor(size int64) time.Duration {
	if s.Serve < serveTimeout {
		return s.Serve
	}
	return s.Serve + time.Duration(size/(256<<20))*time.Minute
}

// TraceKey is the key of a func(Settings) error in the context of a test. Before the first step of a run on this node,
// the function is called with the run's settings. Its error prevents all steps.
type TraceKey struct{}

// Traced calls the function of TraceKey, if there is one.
func (s Settings) Traced(ctx context.Context) error {
	if f, is := ctx.Value(TraceKey{}).(func(Settings) error); is {
		return f(s)
	}
	return nil
}

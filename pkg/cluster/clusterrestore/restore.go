package clusterrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Run carries out a plan that Check has completed. Until the nodes get the signal to continue, a
// failure or the end of ctx undoes everything. The error is then ErrNothingStopped, or workflow.ErrRolledBack if the cluster
// was down and has been stopped early. After the signal, the end of ctx only ends the watching, with ErrLeft.
func (p *Plan) Run(ctx context.Context, o Options) (*Result, error) {
	if err := p.checkReached(); err != nil {
		return nil, err
	}
	source, err := p.Request.Source.ForUpload(ctx, p.Urgent)
	if err != nil {
		return nil, err
	}

	o.Urgent = p.Urgent
	o.StopFirst = o.Hooks == nil && p.stopsFirst() // a hook relies on the order of the phases
	d := newDriver(p.ID(), p.Members, p.Names(), o)
	d.downgrade = p.Decision.Downgrade
	d.excluded = p.Excluded

	watching, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	if err := d.prepare(ctx, watching, p, source); err != nil {
		return d.giveUp(ctx, err)
	}
	if err := d.tellGo(ctx); err != nil {
		return d.rollBack(ctx, err)
	}
	return d.watch(ctx)
}

// stopsFirst reports whether the nodes stop their control planes while they get and write the new data. That is only done if it takes
// nothing from any client, and if the nodes can still get the signal to continue.
func (p *Plan) stopsFirst() bool {
	if !p.Urgent || p.Decision.Replaces() {
		return false
	}
	for _, name := range p.Names() {
		report := p.Request.Nodes[name]
		servesData := report.Health.Serves && !report.StartedEmpty()
		if servesData || report.CheckStop() != nil || !p.hasEtcd(name) || needsServer(p.Members[name]) {
			return false
		}
	}
	return true
}

// prepare does everything that is possible while the cluster serves.
func (d *driver) prepare(ctx, watching context.Context, p *Plan, source fleet.UploadSource) error {
	if err := d.fire(ctx, "before-stage"); err != nil {
		return err
	}

	upload := d.beginUpload(ctx, p, source)
	defer upload.stop()
	if err := upload.awaitJobs(); err != nil {
		return err
	}
	if err := d.sendPlans(ctx, p, source.File); err != nil {
		return err
	}

	d.Progress.Phase("stage")
	d.begun = true
	failed := each(d.names, func(name string) error { return d.startJob(ctx, name) })
	d.Follow(watching, func(name string) string { return d.jobs[name].Name })
	if len(failed) > 0 {
		for name, err := range failed {
			if errors.As(err, new(*transport.ExitError)) {
				d.Apply(nodeapi.RunEvent{Node: name, Absent: err.Error()}) // the node has answered that the job could not start
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return errors.Join(inOrder(failed)...)
	}

	if err := d.awaitStaged(ctx, upload); err != nil {
		return err
	}

	d.tellRelease(ctx, d.dueRelease()) // before the API servers stop, through which the nodes may be reached
	if err := d.fire(ctx, "after-stage"); err != nil {
		return err
	}
	return d.fire(ctx, "before-stop")
}

// awaitStaged waits until the upload has ended, and all nodes are waiting for the signal to continue.
func (d *driver) awaitStaged(ctx context.Context, u *upload) error {
	var uploadErr error
	err := d.Until(ctx, func() (uploaded bool, _ error) {
		if uploaded, uploadErr = u.ended(); uploadErr != nil {
			return false, uploadErr
		}
		staged, err := d.staged()
		return staged && uploaded, err
	})
	if err == nil || uploadErr != nil {
		return err
	}
	return d.explainStaging(ctx, err)
}

// explainStaging asks the nodes why staging has failed with err. It returns err if they know no better cause.
func (d *driver) explainStaging(ctx context.Context, err error) error {
	checkErr := d.failedCheck(ctx)
	uploadErr := d.damagedUpload(ctx)
	if checkErr != nil {
		return checkErr
	}
	if uploadErr != nil {
		return uploadErr
	}
	return err
}

// failedCheck returns the error of the preflight checks on the first node whose job has ended without a run, or nil. The
// job has run the same checks, but only leaves the last line of its error.
func (d *driver) failedCheck(ctx context.Context) error {
	at := slices.IndexFunc(d.names, func(name string) bool { return d.Status[name].Absent != "" })
	if at < 0 {
		return nil
	}
	name := d.names[at]
	request := d.checks[name]
	if d.StopFirst { // the job has not read the snapshot, which may be missing
		request.Snapshot = ""
	}
	if _, err := nodeapi.On(d.nodes[name]).Plan(ctx, request); errors.As(err, new(*transport.ExitError)) {
		return err
	}
	return nil
}

// damagedUpload returns an error if a node has failed, and its copy of the snapshot is corrupt. Staging is the first to
// notice that, but the journal only has the text of its error.
func (d *driver) damagedUpload(ctx context.Context) error {
	for _, name := range d.names {
		path := d.checks[name].Snapshot
		if d.Status[name].Error == "" || path == "" {
			continue
		}
		_, err := nodeapi.On(d.nodes[name]).Describe(ctx, nodeapi.DescribeRequest{Snapshot: snapshot.Input{Path: path, SkipHashCheck: true}})
		if errors.Is(err, snapshot.ErrCorrupt) {
			return hint.New(err, "the file has changed on %s: check its disk and memory with dmesg, then %s", name, hint.Again())
		}
	}
	return nil
}

// jobName returns the name of a run's jobs. It is the same for all of them, so that only one of them
// runs on a node at a time.
func jobName(run string) string { return "restore-" + strings.ToLower(run) }

// staged reports whether all nodes are waiting for the signal to continue.
func (d *driver) staged() (bool, error) {
	all := true
	for _, name := range d.names {
		s := d.Status[name]
		switch {
		case s.Absent != "":
			return false, hint.New(fmt.Errorf("%s: %s", name, s.Absent), "check the state of the nodes: %s; then run it again", d.spell(hint.Plugin("status")))
		case s.Done(), s.GoingBack:
			return false, fmt.Errorf("%s has aborted the restore: %s", name, cmp.Or(s.Error, "the reason is unknown"))
		case s.Still:
			return false, fmt.Errorf("%s has stopped at %s/%s: %s", name, s.Phase, s.Step, cmp.Or(s.Error, "its process has ended"))
		case s.Lost != "" && time.Since(s.LostSince) > d.Reach:
			return false, reason.With(fmt.Errorf("%s is not responding: %s", name, s.Lost), reason.NoConnection)
		}
		all = all && (s.Held || s.Gone)
	}
	return all, nil
}

// Resume continues a run on the nodes on which it has stopped, and watches it until it ends. If no
// node has received the signal to continue, the run only continues if all nodes are ready. Otherwise
// it is undone, with nothing stopped.
func Resume(ctx context.Context, f *Found, nodes Nodes, o Options) (*Result, error) {
	d := f.driver(nodes, o)
	watching, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	d.Follow(watching, unknownJob)

	committed := f.any(isCommitted)
	switch {
	case f.Finished():
		if err := d.Until(ctx, func() (bool, error) { return d.ended(), nil }); err != nil {
			return d.result(), err
		}
		return d.judge(nil)
	case !committed && f.any(isBack):
		return d.back(ctx, f, errors.New("a node has rolled back"))
	case !f.any(isReleased) && !f.allHeld():
		return d.back(ctx, f, fmt.Errorf("not all of %s had prepared the new data", strings.Join(f.Members, ", ")))
	}

	failed := each(f.Names(), func(name string) error {
		r := f.Nodes[name]
		if r.Finished() {
			return nil
		}

		if !isBack(r) {
			limited, cancel := context.WithTimeout(ctx, goTimeout)
			defer cancel()
			if err := d.tell(limited, name, journal.Go); err != nil {
				return err
			}
		}

		if r.Working {
			return nil
		}
		return d.startJob(ctx, name)
	})
	if len(failed) > 0 {
		return d.judge(errors.Join(inOrder(failed)...))
	}

	return d.watch(ctx)
}

// allHeld reports whether every member has staged and is waiting for the signal to continue.
func (f *Found) allHeld() bool {
	return len(f.missing()) == 0 && !f.any(func(r NodeRun) bool { return r.Step != noderestore.StepGo || !r.Working })
}

// unknownJob is the argument of follow for runs that already exist. It does not matter which job
// created them.
func unknownJob(string) string { return "" }

func (f *Found) driver(nodes Nodes, o Options) *driver {
	d := newDriver(f.Run, nodes, f.Names(), o)
	d.begun = true
	for _, name := range d.names {
		d.jobs[name] = nodeapi.Resume{Run: f.Run, Quiet: true, Settings: o.Settings}.Job(jobName(f.Run))
		d.Status[name].Phase = "run"
		d.downgrade = f.Nodes[name].Downgrade
		if changed := f.Nodes[name].Changed; changed != nil {
			d.old[name] = *changed
		}
	}
	return d
}

// Rollback undoes a run on all nodes, and watches until that is done. If any node has committed, it
// returns workflow.ErrCommitted.
func Rollback(ctx context.Context, f *Found, nodes Nodes, o Options) (*Result, error) {
	if f.any(isCommitted) {
		next := "to restore the old data: " + o.spell(hint.Plugin("rollback", f.Run).Switch("to-old-data"))
		if !f.Finished() {
			next = "finish it: " + o.spell(hint.Plugin("resume", f.Run)) + "; then, " + next
		}
		return nil, hint.New(fmt.Errorf("%w: clients may have been served from the new data", workflow.ErrCommitted), "%s", next)
	}
	if f.Finished() {
		return nil, fmt.Errorf("%w: run %s is rolled back on all nodes", noderun.ErrFinished, f.Run)
	}

	d := f.driver(nodes, o)
	watching, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	d.Follow(watching, unknownJob)

	r, err := d.back(ctx, f, errAsked)
	if errors.Is(err, errAsked) && (errors.Is(err, workflow.ErrRolledBack) || errors.Is(err, ErrNothingStopped)) {
		err = nil // the user has requested the rollback
	}
	return r, err
}

var errAsked = errors.New("the user has requested it")

// back lets every node roll back. Running processes get a signal; on the other nodes a rollback is
// started.
func (d *driver) back(ctx context.Context, f *Found, cause error) (*Result, error) {
	d.rollBackFromNow(slices.DeleteFunc(f.Names(), func(name string) bool { return f.Nodes[name].State != string(journal.RolledBack) }))
	failed := each(d.names, func(name string) error {
		r := f.Nodes[name]
		if r.Finished() {
			return nil
		}

		limited, cancel := context.WithTimeout(ctx, goTimeout)
		defer cancel()
		if err := d.tell(limited, name, journal.Abort); err != nil {
			return err
		}
		if r.Working {
			return nil
		}
		return d.startJob(ctx, name)
	})
	if len(failed) > 0 {
		return d.judge(errors.Join(append(inOrder(failed), cause)...))
	}

	watching, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	err := d.Until(watching, func() (bool, error) {
		d.intervene(watching)
		return d.ended(), nil
	})
	if err != nil && ctx.Err() != nil {
		return d.result(), fmt.Errorf("%w: %w", d.left(), err)
	}
	return d.judge(cause)
}

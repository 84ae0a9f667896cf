package setrestore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// Options control how a plan is carried out.
type Options struct {
	settings.Settings
	Hooks clusterrestore.Hooks // may be nil
}

// Result is the state of a run when a procedure returns.
type Result struct {
	clusterrestore.Result
	Rejoin *Rejoin // the plan, if the run is a rejoin
}

// driver carries out the run in the record of a StatefulSet.
type driver struct {
	*fleet.Fleet
	Options
	record *statefulset.Record
	passed bool // this process has passed the commit point

	notServing error // why the pods do not serve the old data after a rollback; nil: they do, or did not before the run
}

// begin stores a new run, and carries it out.
func (d *driver) begin(ctx context.Context, id string, plan any, phases []workflow.Phase) (*Result, error) {
	text, err := json.Marshal(plan)
	if err != nil {
		return nil, err
	}
	return d.work(ctx, func(ctx context.Context) error {
		if err := d.record.Begin(id, text); err != nil {
			d.record.Journal = nil
			return err
		}
		return d.forward(ctx, phases)
	})
}

func (d *driver) forward(ctx context.Context, phases []workflow.Phase) error {
	return workflow.Run(ctx, d.record.Journal, d.withHooks(phases), workflow.Options{NoRollback: d.NoRollback})
}

// work calls do with the lock of the record, and shows the steps.
func (d *driver) work(ctx context.Context, do func(context.Context) error) (*Result, error) {
	over := d.Waiting("the lock of an earlier process to expire")
	locked, unlock, err := d.record.Lock(ctx)
	over()
	if err != nil {
		return nil, err
	}
	defer unlock()

	show, over := d.ShowRun()
	defer over()
	var status nodeapi.RunStatus
	d.record.OnRecord = func(r journal.Record) {
		nodeapi.RunEvent{Record: &r}.Apply(&status)
		show(status)
	}

	err = do(locked)
	if cause := context.Cause(locked); errors.Is(cause, journal.ErrLocked) {
		return nil, cause
	}
	if d.record.Journal == nil {
		return nil, err
	}
	return d.result(), d.advise(err)
}

// result returns the state of the run, which is the same for all pods.
func (d *driver) result() *Result {
	status := nodeapi.RunStatus{Run: d.record.Run}
	for _, r := range d.record.Journal.Records() {
		nodeapi.RunEvent{Record: &r}.Apply(&status)
	}
	r := &Result{Result: clusterrestore.Result{Run: d.record.Run, Stopped: status.Stopped, Ready: status.Ready}}
	for _, status.Node = range d.Set.Names() {
		r.Nodes = append(r.Nodes, status)
	}
	if kindOf(d.record.Plan) == KindRejoin {
		r.Rejoin = new(Rejoin)
		_ = decode(d.record.Plan, r.Rejoin) // the steps were made from it
	}
	return r
}

// advise adds the next step to the error of a run.
func (d *driver) advise(err error) error {
	sameCause := errors.Is(err, statefulset.ErrChanged) && errors.Is(d.notServing, statefulset.ErrChanged)
	if d.notServing != nil && !sameCause && d.record.Journal.State().Outcome == journal.RolledBack {
		down := fmt.Errorf("%.0wthe old data is in place, but %w", nodeapi.ErrPartlyDone, d.notServing)
		return hint.New(errors.Join(down, err), "the rollback is finished; find out what the members need: %s", hint.Plugin("status").For(d))
	}
	if err == nil {
		return nil
	}

	first := cmp.Or(d.Hints().Hint(err), "fix the cause")
	then := first + "; then "
	if errors.Is(err, context.Canceled) {
		first = "check the status"
		then = ""
	}
	if d.recorded(journal.Intent, stepStop) {
		then = "etcd may be down until the operation has ended: " + then
	}

	state := d.record.Journal.State()
	switch {
	case errors.Is(err, workflow.ErrCommitted) && !d.recorded(journal.Done, stepSetAside):
		return hint.New(err, "finish it, which keeps the old data: %s", hint.Plugin("resume").For(d))
	case errors.Is(err, workflow.ErrCommitted):
		return hint.New(err, "finish it: %s; or restore its old data: %s", hint.Plugin("resume").For(d), hint.Plugin("rollback", d.record.Run).Switch("to-old-data").For(d))
	case state.Outcome != "":
		return hint.New(err, "the StatefulSet has its old data: %s, and run it again", first)
	case state.GoingBack:
		return hint.New(err, "%sfinish the rollback: %s", then, hint.Plugin("rollback").For(d))
	case state.Committed:
		return hint.New(err, "%sfinish the operation: %s", then, hint.Plugin("resume").For(d))
	}
	return hint.New(err, "%sfinish the operation: %s; or roll it back: %s", then, hint.Plugin("resume").For(d), hint.Plugin("rollback").For(d))
}

// recorded reports whether the journal has an event of a step.
func (d *driver) recorded(event journal.Event, step string) bool {
	return slices.ContainsFunc(d.record.Journal.Records(), func(r journal.Record) bool { return r.Step == step && r.Event == event })
}

// Proceed continues the unfinished run or its rollback. With back, it undoes a run that is not committed. id may be "".
func Proceed(ctx context.Context, f *fleet.Fleet, id string, o Options, back bool) (*Result, error) {
	d := &driver{Fleet: f, Options: o, record: f.Set.Record}
	if err := d.refuseOther(id); err != nil {
		return nil, err
	}

	phases, err := d.storedPhases()
	if err != nil {
		return nil, err
	}

	return d.work(ctx, func(ctx context.Context) error {
		if !back && !d.record.Journal.State().GoingBack {
			return d.forward(ctx, phases)
		}

		err := workflow.Rollback(ctx, d.record.Journal, phases, nil)
		if err == nil && !back {
			return workflow.ErrRolledBack
		}
		return err
	})
}

// refuseOther returns an error unless the record has an unfinished run with this ID, which may be "".
func (d *driver) refuseOther(id string) error {
	status := "check the status: " + hint.Plugin("status").For(d)
	r := d.record
	otherRun := id != "" && id != r.Run
	switch {
	case r.Journal == nil || otherRun:
		return hint.New(fmt.Errorf("%w: %s has no unfinished restore or rejoin %s", journal.ErrNoRun, d.Set, id), "%s", status)
	case r.Unfinished():
		return nil
	}
	if last, known := r.LastRestore(); known {
		status += clusterrestore.UndoHint(d, nodeapi.History{last})
	}
	return hint.New(fmt.Errorf("%w: %s is %s", noderun.ErrFinished, d.record.Run, d.record.Journal.State().Outcome), "%s", status)
}

// storedPhases returns the steps for the plan in the record.
func (d *driver) storedPhases() ([]workflow.Phase, error) {
	if kindOf(d.record.Plan) == KindRejoin {
		var plan Rejoin
		if err := decode(d.record.Plan, &plan); err != nil {
			return nil, err
		}
		return d.rejoinPhases(&plan)
	}
	plan, err := Decode(d.record.Plan)
	if err != nil {
		return nil, err
	}
	return newRestoring(d, plan, nil).phases(), nil
}

// commit returns the commit point. The journal alone decides it, after a last check.
func (d *driver) commit(check func(context.Context) error) workflow.Step {
	return workflow.Step{
		Name: "commit", Commit: true,
		Done: func(context.Context) (bool, error) { return d.passed, nil },
		Do: func(ctx context.Context) error {
			err := check(ctx)
			d.passed = err == nil
			return err
		},
	}
}

// withHooks lets the user's hooks run around each phase.
func (d *driver) withHooks(phases []workflow.Phase) []workflow.Phase {
	if d.Hooks == nil {
		return phases
	}
	for _, p := range phases {
		first := &p.Steps[0]
		last := &p.Steps[len(p.Steps)-1]
		first.Do = inOrder(func(ctx context.Context) error { return d.Hooks.Fire(ctx, "before-"+p.Name) }, first.Do)
		last.Do = inOrder(last.Do, func(ctx context.Context) error { return d.Hooks.Fire(ctx, "after-"+p.Name) })
	}
	return phases
}

// inOrder returns a function that calls the functions until one fails.
func inOrder(all ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, do := range all {
			if err := do(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// reconnectTime is how long a request is repeated if its work pod or the API server is lost.
const reconnectTime = 2 * time.Minute

// retryIfDisconnected calls request again while the connection is lost or the work pod has not started yet. It returns
// other errors immediately, and does not limit the duration of a call.
func retryIfDisconnected(ctx context.Context, request func(context.Context) error) error {
	return statefulset.Await(ctx, reconnectTime, request)
}

// send sends a request to a work pod, and repeats it if the connection is lost.
func send(ctx context.Context, w *statefulset.WorkPod, r nodeapi.VolumeRequest) error {
	return retryIfDisconnected(ctx, func(ctx context.Context) error { return nodeapi.On(w).ChangeVolume(ctx, r) })
}

// onAll returns a step that lets all work pods carry out an action.
func (d *driver) onAll(action nodeapi.VolumeAction) func(context.Context) error {
	return func(ctx context.Context) error {
		return errors.Join(d.Set.Each(ctx, func(ctx context.Context, w *statefulset.WorkPod) error {
			return send(ctx, w, nodeapi.VolumeRequest{Action: action, Run: d.record.Run, Timeout: time.Minute})
		})...)
	}
}

// awaitServing waits until pods are ready, and their members serve a cluster, or any cluster if that is "".
func (d *driver) awaitServing(ctx context.Context, cluster string, pods ...string) error {
	if err := d.Set.AwaitReady(ctx, d.Serve+d.Set.ReadyDelay(), pods...); err != nil {
		return err
	}

	return errors.Join(d.Set.Each(ctx, func(ctx context.Context, w *statefulset.WorkPod) error {
		if !slices.Contains(pods, w.Name()) {
			return nil
		}

		return statefulset.Await(ctx, d.Serve, func(ctx context.Context) error {
			a := fleet.Ask(ctx, w, fleet.Timeout)
			if a.Err != nil {
				return statefulset.Waiting(a.Err)
			}

			mayServe := a.Report.Health.Serves || statefulset.Denied(a.Report)
			inOtherCluster := cluster != "" && a.Report.Data.ClusterID != cluster
			if !mayServe || inOtherCluster {
				why := cmp.Or(a.Report.Etcd.Ended, a.Report.Health.Error, "it has no leader, or is in cluster "+a.Report.Data.ClusterID)
				return statefulset.Waiting(hint.New(fmt.Errorf("%s is unhealthy: %s", w.Name(), why), "see why: %s", d.Set.Kubectl("logs %s", w.Name())))
			}
			return nil
		})
	})...)
}

// Journal returns the journal of the last run, which is the only one that a StatefulSet keeps. run is its ID, or "".
func Journal(set *statefulset.Set, run string) (j nodeapi.Journal, _ error) {
	r := set.Record
	switch {
	case r.Journal == nil:
		return j, hint.New(fmt.Errorf("%w: %s has no recorded restore or rejoin", journal.ErrNoRun, set), "for the current state, run: %s", hint.Plugin("status"))
	case run != "" && run != r.Run:
		return j, hint.New(fmt.Errorf("%w: %s only keeps the journal of its last restore or rejoin", journal.ErrNoRun, set), "show that report: %s", hint.Plugin("report", r.Run))
	}
	j = nodeapi.NewJournal(journal.Summary{Name: r.Run, State: r.Journal.State(), Records: r.Journal.Records()}, false)
	if plan, err := Decode(r.Plan); err == nil { // a rejoin has no decision
		j.Decision = &plan.Decision
	}
	return j, nil
}

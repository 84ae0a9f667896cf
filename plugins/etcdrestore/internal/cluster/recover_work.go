package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// apply shows a remedy, and carries it out.
func (r *recovering) apply(ctx context.Context, chosen *remedy.Remedy) (err error) {
	if chosen.Kind == remedy.Act {
		err = r.act(ctx, chosen)
	} else {
		err = r.runProcedure(ctx, chosen)
	}

	if errors.Is(err, errDryRun) {
		return r.endDryRun()
	}
	return err
}

// endDryRun returns the error with which --yes would refuse the planned remedy. Without --yes, the user would be asked.
func (r *recovering) endDryRun() error {
	open := r.openRisks(r.report.Remedies[len(r.report.Remedies)-1])
	if !r.Yes || len(open) == 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s", remedy.ErrNotAccepted, strings.Join(open, ", ")), "%s", hint.Again().List("accept", open))
}

// runProcedure applies a remedy that is the procedure of another command.
func (r *recovering) runProcedure(ctx context.Context, chosen *remedy.Remedy) error {
	s := r.newScreen(chosen)
	r.report.Remedies = append(r.report.Remedies, s)

	switch chosen.Kind {
	case remedy.FixPaths:
		if err := r.confirm(ctx, s, chosen); err != nil {
			return err
		}
		defer r.Waiting("the kubelets to start etcd")()
		_, err := clusterrestore.FixPaths(ctx, r.fleet, true)
		return err
	case remedy.Rejoin:
		return r.rejoin(ctx, s, chosen)
	case remedy.Compact:
		return r.compact(ctx, s, chosen)
	case remedy.Restore:
		return r.restore(ctx, s, chosen)
	}
	return r.proceed(ctx, s, chosen)
}

// own carries out a run that the next recover may continue without a question.
func (r *recovering) own(s *screen, run string, do func() (ending, error)) error {
	s.Runs = append(s.Runs, run)
	remedy.Remember(run)
	end, err := do()
	r.record(end)
	if err == nil {
		remedy.Forget(run)
	}
	return err
}

func (r *recovering) proceed(ctx context.Context, s *screen, chosen *remedy.Remedy) error {
	if err := r.confirm(ctx, s, chosen); err != nil {
		return err
	}

	o := &ResumeOptions{r.ClusterOptions, settings.Defaults()}
	d := resuming()
	if chosen.Kind == remedy.Rollback {
		d = rollingBack()
		chosen.Rest = true
	}

	err := r.own(s, chosen.Run, func() (ending, error) { return targetOf(&r.ClusterOptions).workOn(ctx, o, r.fleet, chosen.Run, d) })
	if undone := errors.Is(err, clusterrestore.ErrNothingStopped) || errors.Is(err, workflow.ErrRolledBack); undone && ctx.Err() == nil {
		r.Say("%v", err)
		chosen.Rest = true // the first problem is back
		return nil
	}
	return err
}

func (r *recovering) rejoin(ctx context.Context, s *screen, chosen *remedy.Remedy) error {
	if err := r.confirm(ctx, s, chosen); err != nil {
		return err
	}

	o := &RejoinOptions{ClusterOptions: &r.ClusterOptions, Mode: r.Mode, Settings: settings.Defaults(), IgnorePreflight: r.IgnorePreflight, plane: r.latest}

	var refusal error // the other nodes still rejoin, because their old data could form a quorum with the refused one
	for _, name := range chosen.Members {
		o.startKubelet = slices.Contains(chosen.Start, name)
		plan, err := targetOf(&r.ClusterOptions).planRejoin(ctx, o, r.fleet, name)
		o.plane = nil
		if err != nil {
			if refusal == nil {
				refusal = err
			}
			continue
		}

		r.fleet.Note("rejoin: " + name)
		if err := r.own(s, plan.id, plan.run); err != nil {
			return err
		}
	}

	if refusal != nil && len(s.Runs) > 0 {
		return fmt.Errorf("%w: %d of %d nodes have rejoined: %w", nodeapi.ErrPartlyDone, len(s.Runs), len(chosen.Members), refusal)
	}
	return refusal
}

func (r *recovering) compact(ctx context.Context, s *screen, chosen *remedy.Remedy) error {
	dir, err := secretpath.Snapshots.Path()
	if err != nil {
		return err
	}
	s.Snapshot = filepath.Join(dir, snapshotName(chosen.Plane))
	s.Notes = append(s.Notes, "the snapshot goes to "+s.Snapshot)
	if err := r.confirm(ctx, s, chosen); err != nil {
		return err
	}

	if _, err := secretpath.Snapshots.Create(); err != nil {
		return err
	}
	err = chosen.FreeSpace(ctx, r.fleet, s.Snapshot)
	if reason.IsLocal(err, durable.ErrNoSpace) || reason.IsLocal(err, fs.ErrPermission) {
		return hint.New(err, "%s, and %s", secretpath.Snapshots.Elsewhere(), hint.Again())
	}
	r.report.Warning = stillFull(chosen)
	if !errors.Is(err, remedy.ErrStillFull) {
		return err
	}

	r.report.Message = "The history is compacted, but " + remedy.ErrStillFull.Error() + "."
	r.report.Runbook = chosen.Plane.Runbook()
	return r.handOver(
		"# see which keys use the space:",
		hint.Plugin("ls", s.Snapshot).For(r),
		"# delete some with etcdctl, or raise --quota-backend-bytes on each member, then:",
		r.again(nil, nil).For(r),
	)
}

// restore does all that changes nothing before the question, so that the screen has the real loss.
func (r *recovering) restore(ctx context.Context, s *screen, chosen *remedy.Remedy) (err error) {
	r.fleet.Urgent = true // members that still serve have lost their data
	switched := len(chosen.Stop) > 0
	if switched {
		if chosen, err = r.unlock(ctx, s, chosen); err != nil {
			return err
		}
	}

	defer func() {
		if len(s.Runs) == 0 {
			err = r.notBegun(chosen, switched, err)
		}
	}()

	archives := &cli.NodeArchives{Access: &r.Archives, Fleet: r.fleet, Plane: chosen.Plane}
	defer archives.Close()
	argument, err := archives.Resolve(ctx, r.Backup)
	if err != nil {
		return err
	}

	search := &remedy.Search{Remedy: chosen, Fleet: r.fleet, Archives: archives, Argument: argument, Given: r.given}
	defer search.Close(ctx)
	source, err := search.Best(ctx)
	if err != nil {
		return err
	}

	accepted := s.Risks
	s.setSource(source, search)

	request := clusterrestore.Request{
		Source: source.Snapshot(), Plane: chosen.Plane, Destroyed: r.Destroyed, Ignore: r.IgnorePreflight, Mode: r.Mode, Estimate: !r.Yes,
	}

	request.Source.Input.AllowCorrupt = true // the screen has it as a risk
	return r.withPlan(ctx, request, func(plan restoration) error {
		if err := plan.check(ctx, false); err != nil {
			return err
		}

		s.setPlan(plan.report(), chosen.Plane, r.Hints())
		worse := slices.ContainsFunc(s.Risks, func(risk remedy.Risk) bool { return !slices.Contains(accepted, risk) })
		if !switched || worse {
			if err := r.confirmPlan(ctx, s, chosen, plan); err != nil {
				return err
			}
		} else if !s.shown {
			cli.Show(r.Streams, s)
		}

		search.Uploaded = false
		return r.own(s, plan.report().plan.ID(), func() (ending, error) { return plan.run(ctx, settings.Defaults(), nil) })
	})
}

// confirmPlan is confirm for a restore, whose snapshot travels while the user reads the screen.
func (r *recovering) confirmPlan(ctx context.Context, s *screen, chosen *remedy.Remedy, plan restoration) error {
	confirm := func() error { return r.confirm(ctx, s, chosen) }
	if r.DryRun || r.accepts(s) {
		return confirm()
	}
	return plan.during(ctx, confirm)
}

// unlock asks the user, and stops the members that lock their data. It returns the remedy for the stopped members.
func (r *recovering) unlock(ctx context.Context, s *screen, chosen *remedy.Remedy) (*remedy.Remedy, error) {
	if err := chosen.CheckNodes(ctx, r.fleet, r.Mode, r.IgnorePreflight); err != nil {
		return nil, r.notBegun(chosen, false, err)
	}
	if err := r.confirm(ctx, s, chosen); err != nil {
		return nil, err
	}

	if err := chosen.StopMembers(ctx, r.fleet); err != nil {
		return nil, r.notBegun(chosen, true, err)
	}

	unlocked := func(next *remedy.Remedy) bool { return next.Kind == remedy.Restore && len(next.Stop) == 0 }
	next, err := r.await(ctx, fleet.SurveyRequest{Compare: true}, 15*time.Second, unlocked)
	if err == nil && !unlocked(next) {
		err = fmt.Errorf("%w: %s", remedy.ErrOutdated, next.Plane.Verdict.Message)
	}
	if err != nil {
		return nil, r.notBegun(chosen, true, err)
	}
	return next, nil
}

// notBegun returns the error for a restore that has not begun, and tells the user how to protect a damaged database until it
// does. switched is true if an etcd may have been stopped.
func (r *recovering) notBegun(chosen *remedy.Remedy, switched bool, err error) error {
	if len(chosen.Protect) > 0 {
		r.Say("Each start of etcd can overwrite data that a repair needs. If you stop here, run:")
		for _, command := range (advice{ClusterOptions: &r.ClusterOptions}).CommandsFor(chosen.Plane, chosen.Protect) {
			fmt.Fprintln(r.Streams.ErrOut, "  "+output.Clean(command))
		}
	}
	if !switched {
		return err
	}
	return hint.Default(fmt.Errorf("%w: no data was changed, but etcd was stopped; after that: %w", nodeapi.ErrPartlyDone, err), "%s", hint.Again())
}

// withPlan plans a restore, and calls use.
func (r *recovering) withPlan(ctx context.Context, request clusterrestore.Request, use func(restoration) error) error {
	if loan := request.Source.Loan; loan != nil && r.fleet.Set != nil { // a work pod that is replaced needs the snapshot again
		dir, err := scratch.New("")
		if err != nil {
			return err
		}
		defer dir.Discard()

		path := filepath.Join(dir.Path, "salvaged.db")
		if err := loan.Fetch(ctx, loan.Node.Name(), path, func(string) error { return nil }); err != nil {
			return err
		}
		loan.Drop(ctx)

		request.Source = request.Source.Downloaded(path) // Fetch has compared the sums
		defer request.Source.Close()
	}
	return withPlan(ctx, &r.ClusterOptions, r.fleet, request, use)
}

// record adds the result of a run to the report. A restore has checked the control plane, so nothing follows it.
func (r *recovering) record(end ending) {
	restored, is := end.report.(clusterResult)
	if !is || restored.Outcome != string(journal.Complete) {
		return
	}

	r.report.Restore = &restored
	if r.latest.CheckNotForced() != nil { // the next survey advises to remove the flag
		return
	}

	r.report.Check = restored.Check
	r.report.Outcome = outcomeUnverified
	if restored.Check != nil && restored.Check.Err() == nil {
		r.report.Outcome = outcomeRecovered
		r.report.State = ""
		r.report.Message = ""
	}
	r.report.Next = restored.afterwards()
}

package remedy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// This file carries out one remedy.

// act shows the actions that the nodes do not refuse, and carries them out. An action that fails is not an error of Recover,
// because the next diagnosis shows the cause.
func (r *recovery) act(ctx context.Context, chosen *Remedy) error {
	over := r.user.Waiting("the nodes to check the actions")
	refused := chosen.preview(ctx, r.cluster)
	over()
	if err := ctx.Err(); err != nil {
		return err
	}

	r.report.Refused = append(r.report.Refused, refused...)
	r.report.Tried = append(r.report.Tried, stepsOf(refused)...)
	if len(chosen.Actions) == 0 {
		chosen.Rest = true
		return nil
	}

	r.report.Remedies = append(r.report.Remedies, chosen)
	if err := r.confirm(ctx, chosen); err != nil {
		return err
	}

	r.report.Tried = append(r.report.Tried, stepsOf(chosen.Actions)...)
	over = r.user.Waiting("the nodes to carry out the actions")
	err := chosen.act(ctx, r.cluster, r.user)
	over()

	done := slices.DeleteFunc(slices.Clone(chosen.Actions), func(a *Action) bool { return a.Result != Done })
	for _, s := range stepsOf(done) {
		r.record(chosen, s)
	}
	if err != nil {
		r.failed = true
		chosen.Rest = len(done) == 0
		return ctx.Err()
	}
	return nil
}

// record notes what follows from a step that was taken.
func (r *recovery) record(chosen *Remedy, s decision.Step) {
	if s.Afterwards != "" && !slices.Contains(r.report.Afterwards, s.Afterwards) {
		r.report.Afterwards = append(r.report.Afterwards, s.Afterwards)
	}
	if decision.Is[decision.RemoveMember](s) {
		r.forgetRemoved(chosen.Plane, chosen.Plane.Node(s.On))
	}
}

// runProcedure applies a remedy that is the procedure of another command.
func (r *recovery) runProcedure(ctx context.Context, chosen *Remedy) error {
	r.report.Remedies = append(r.report.Remedies, chosen)
	if len(chosen.Stop) > 0 {
		return r.restoreAfterStop(ctx, chosen)
	}

	end, err := r.cluster.Run(ctx, chosen, func() error { return r.confirm(ctx, chosen) })
	return r.afterProcedure(ctx, chosen, end, err)
}

// afterProcedure sets the outcome after a restore, which has checked the control plane itself. It returns err.
func (r *recovery) afterProcedure(ctx context.Context, chosen *Remedy, end Ending, err error) error {
	chosen.Rest = chosen.Rest || end.Undone || chosen.Kind == Rollback
	if !end.Restored || r.report.Last.Plane.CheckNotForced() != nil { // the next survey advises to remove the flag
		return err
	}

	r.report.Restored = true
	r.report.Check = end.Check
	r.report.Outcome = Unverified
	if end.Check != nil && end.Check.Err() == nil {
		r.report.Outcome = Recovered
	}
	if err == nil {
		r.reviewRestore(ctx)
	}
	return err
}

// restoreAfterStop asks the user, and stops the members that lock their data. It only asks again if that data has another risk.
func (r *recovery) restoreAfterStop(ctx context.Context, chosen *Remedy) error {
	if err := chosen.checkNodes(ctx, r.cluster, r.Preflight); err != nil {
		return err
	}
	if err := r.confirm(ctx, chosen); err != nil {
		return err
	}

	accepted := chosen.Consents()
	wasShown := !r.Accepts(chosen)
	if err := r.unlock(ctx, chosen); err != nil {
		return afterStop(err)
	}

	end, err := r.cluster.Run(ctx, chosen, func() error {
		if slices.ContainsFunc(chosen.Consents(), func(risk Risk) bool { return !slices.Contains(accepted, risk) }) {
			return r.confirm(ctx, chosen)
		}
		if !wasShown {
			return r.user.Confirm(ctx, chosen, true)
		}
		return nil
	})
	if err != nil && !end.Begun {
		return afterStop(err)
	}
	return r.afterProcedure(ctx, chosen, end, err)
}

// unlockTime is how long the members may take to release their data.
const unlockTime = 15 * time.Second

// unlock stops the members that lock their data, and replaces the remedy by that for the stopped members.
func (r *recovery) unlock(ctx context.Context, chosen *Remedy) error {
	r.user.Note(notation.List(chosen.Stop) + ": stopping etcd")
	errs := task.Map(chosen.Stop, func(name string) error { return r.cluster.StopEtcd(ctx, chosen.Plane.Node(name).Host) })
	if err := errors.Join(errs...); err != nil {
		return err
	}

	unlocked := func(next *Remedy) bool { return next.Kind == Restore && len(next.Stop) == 0 }
	next, err := r.await(ctx, fleet.SurveyRequest{Compare: true}, unlockTime, unlocked)
	if err != nil {
		return err
	}
	if !unlocked(next) {
		return fmt.Errorf("%w: %s", ErrOutdated, next.Plane.Verdict.Message)
	}

	next.proposed = new(*chosen)
	*chosen = *next
	return nil
}

// afterStop returns the error for a restore that has not begun, although members may have been stopped for it.
func afterStop(err error) error {
	return hint.Default(fmt.Errorf("%w: no data was changed, but etcd was stopped; after that: %w", nodeapi.ErrPartlyDone, err), "%s", hint.Again())
}

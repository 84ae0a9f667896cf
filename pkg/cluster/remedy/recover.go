package remedy

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// Cluster is the control plane that Recover works on.
type Cluster interface {
	// Survey asks all nodes, and returns the diagnosis.
	Survey(context.Context, fleet.SurveyRequest) (*topology.ControlPlane, error)
	// Fix lets a node preview actions, or carry one out.
	Fix(ctx context.Context, host string, r nodeapi.FixRequest) (nodeapi.FixAnswer, error)
	// StopEtcd stops a member that does not serve.
	StopEtcd(ctx context.Context, host string) error
	// Run carries out a remedy that is the procedure of another command. It changes nothing before confirm has returned nil. For a
	// restore, it first lets a [Search] find the source.
	Run(ctx context.Context, r *Remedy, confirm func() error) (Ending, error)
	// Checks returns a function that runs one round of the checks.
	Checks(plane *topology.ControlPlane, exclude []string) func(context.Context) (*proof.Report, error)
	// Verify repeats the checks after a repair, and returns an error if they do not pass in time.
	Verify(ctx context.Context, plane *topology.ControlPlane, exclude []string) (*proof.Report, error)
}

// Ending describes how a procedure has ended, also after an error.
type Ending struct {
	Begun    bool          // a restore or a rejoin was started or continued
	Undone   bool          // it has rolled itself back, so the first problem is there again
	Restored bool          // a restore is complete
	Check    *proof.Report // after that restore; nil if the checks could not run
}

// User is the person or the script that has started Recover.
type User interface {
	// Confirm shows a remedy. It asks for consent, unless the request has accepted all risks.
	Confirm(ctx context.Context, r *Remedy, accepted bool) error
	// CanAnswer reports whether there is a person to ask.
	CanAnswer() bool
	// IsGone asks whether a node is gone permanently.
	IsGone(context.Context, Question) (bool, error)

	// Waiting shows the reason for a wait. Recover calls the returned function when the wait has ended.
	Waiting(what string) (over func())
	// Note shows the progress.
	Note(text string)
	// Warn shows a problem that does not end Recover.
	Warn(text string)
}

// Request contains the user's flags.
type Request struct {
	Choice    topology.Choice
	HasBackup bool               // the user has named a backup
	Backup    *topology.Snapshot // describes it, if it is a local file
	Preflight nodefix.Preflight  // for a restore that has to stop members first
	InPods    bool               // the members are the pods of a StatefulSet

	Yes    bool
	Accept []Risk
	DryRun bool
}

// Open returns the risks of a remedy that the request does not accept.
func (q Request) Open(r *Remedy) []Risk {
	return slices.DeleteFunc(r.Consents(), func(risk Risk) bool { return slices.Contains(q.Accept, risk) })
}

// Accepts reports whether the request answers the question about a remedy.
func (q Request) Accepts(r *Remedy) bool { return q.Yes && len(q.Open(r)) == 0 }

// Outcome is how Recover has ended. It is "" after an error that has left the cluster's state open.
type Outcome string

// The outcomes.
const (
	NothingToDo Outcome = "nothing"    // the cluster was healthy, and all checks have passed
	OnlyPlanned Outcome = "planned"    // by a dry run
	Recovered   Outcome = "recovered"  // all checks have passed after the remedies
	Unverified  Outcome = "unverified" // a restore is complete, but its checks have not passed
	NeedsPerson Outcome = "manual"
)

// Report is the result of Recover.
type Report struct {
	Outcome  Outcome
	Remedies []*Remedy // that were applied or proposed, in their order
	Refused  []*Action // by their nodes, before the question
	Check    *proof.Report

	Last   *Remedy         // of the last survey; nil if there was none
	Review *Remedy         // of a survey after a verified restore or removal; may be nil
	Choice topology.Choice // with the nodes that the user has given up, or whose members were removed

	Tried      []decision.Step // that were taken or refused
	Afterwards []string        // what remains for the user after the actions
	Removed    bool            // a member was removed, and its machine is still known
	LeftOut    bool            // nodes were added to the choice for a restore
	Stalled    string          // node whose member does not follow its leader, if the checks fail
	Restored   bool            // the last remedy was a restore that needs no further diagnosis
	HandedOver bool            // the decision of Last has the steps for the user
}

// Actions returns the actions of all remedies that have these results.
func (r *Report) Actions(results ...Result) (all []*Action) {
	for _, remedy := range r.Remedies {
		for _, a := range remedy.Actions {
			if slices.Contains(results, a.Result) {
				all = append(all, a)
			}
		}
	}
	return all
}

// Recover applies one remedy after the other, until the cluster works or no new one is left. It also returns a report after an
// error.
func Recover(ctx context.Context, c Cluster, u User, request Request) (*Report, error) {
	r := &recovery{cluster: c, user: u, Request: request, report: Report{Choice: request.Choice}}
	return &r.report, r.applyAll(ctx)
}

// recovery is one call of Recover.
type recovery struct {
	Request // report has the current Choice
	cluster Cluster
	user    User
	report  Report

	done       []*Remedy
	freshUntil time.Time // until then, the last survey need not be repeated; zero if it must be
	failed     bool      // an action has failed, so nothing more is changed
	retried    bool      // see mayRetry
	declined   bool      // the user has not given up a node
}

func (r *recovery) applyAll(ctx context.Context) error {
	for r.report.Outcome == "" {
		next, err := r.diagnose(ctx)
		if err != nil {
			return err
		}
		if err := r.proceed(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

// proceed applies a new remedy. Otherwise it asks for the nodes that are in the way, or sets the outcome.
func (r *recovery) proceed(ctx context.Context, next *Remedy) error {
	if r.isNew(next) {
		return r.apply(ctx, next)
	}
	if gaveUp, err := r.giveUp(ctx, next); gaveUp || err != nil {
		return err
	}

	err := r.end(ctx, next)
	checksFail := next.Kind == Nothing && r.report.Check != nil && r.report.Check.Err() != nil
	restart := restartStalled(next.Plane, r.report.Tried)
	if !checksFail || !restart.Kind.Acts() || r.failed {
		return err
	}

	r.report.Outcome = ""
	r.report.Check = nil
	r.report.Stalled = ""
	restart.Choice = next.Choice
	return r.apply(ctx, restart)
}

// isNew reports whether a remedy changes the cluster, and is worth applying.
func (r *recovery) isNew(next *Remedy) bool {
	return next.Kind.Acts() && !r.failed && !slices.ContainsFunc(r.done, func(done *Remedy) bool { return done.Proposed().same(next) })
}

// apply shows a remedy, and carries it out.
func (r *recovery) apply(ctx context.Context, chosen *Remedy) error {
	carryOut := r.runProcedure
	if chosen.Kind == Act {
		carryOut = r.act
	}

	switch err := carryOut(ctx, chosen); {
	case errors.Is(err, errDryRun):
		return r.endDryRun(chosen)
	case r.mayRetry(err):
		r.retried = true
		r.report.Remedies = r.report.Remedies[:len(r.report.Remedies)-1] // the last one was not applied
		r.user.Warn(err.Error())
		return nil
	case err != nil:
		return err
	}

	r.done = append(r.done, chosen)
	return nil
}

// mayRetry reports whether the diagnosis is repeated after an error. That happens once if the remedy after a rollback was outdated
// before it began. A rollback does not wait for an etcd that did not serve, so the diagnosis may have found that etcd still stopped.
func (r *recovery) mayRetry(err error) bool {
	afterRollback := len(r.done) > 0 && r.done[len(r.done)-1].Kind == Rollback
	notBegun := errors.Is(err, ErrOutdated) && !errors.Is(err, nodeapi.ErrPartlyDone)
	return afterRollback && notBegun && !r.retried
}

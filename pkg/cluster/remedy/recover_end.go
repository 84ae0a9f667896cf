package remedy

import (
	"context"
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
)

// This file sets the outcome. Only checks that have passed lead to one without an error.

// ErrNeverWritten is returned if the only node serves, and has never stored a key. It may be a first member that has lost its data.
var ErrNeverWritten = errors.New("etcd has never stored a key")

// end sets the outcome for a control plane for which there is no new remedy.
func (r *recovery) end(ctx context.Context, last *Remedy) error {
	switch {
	case last.emptyAndAlone():
		return ErrNeverWritten
	case last.Kind != Nothing:
		r.report.Outcome = NeedsPerson
		r.report.HandedOver = true
		r.noteUseless(ctx, last.Plane)

		return ErrManual
	case len(r.report.Remedies) == 0:
		return r.verifyHealthy(ctx, last.Plane)
	}

	var err error
	if r.report.Check, err = r.cluster.Verify(ctx, last.Plane, r.report.Choice.Exclude); err != nil {
		return err
	}
	r.report.Outcome = Recovered
	if r.report.Removed {
		isForgotten := func(name string) bool { return !slices.Contains(r.report.Choice.Exclude, name) }
		r.review(ctx, topology.Choice{Exclude: slices.DeleteFunc(slices.Clone(r.Choice.Exclude), isForgotten)})
	}
	return nil
}

// noteUseless tells the nodes which of their actions the diagnosis still advises, so that the next recover does not offer them.
func (r *recovery) noteUseless(ctx context.Context, plane *topology.ControlPlane) {
	advised := decision.All(slices.Concat(append(plane.SideSteps(), plane.Decision().Steps)...))
	for _, done := range r.report.Remedies {
		for _, a := range done.Actions {
			if a.Result != Done || !a.step.IsIn(advised) {
				continue
			}
			request := nodeapi.FixRequest{ClusterID: plane.ClusterID, Tasks: []nodefix.Task{done.task(a)}, Useless: true}
			_, _ = r.cluster.Fix(ctx, done.performer(a).Host, request) // without the record, the action is only offered again
		}
	}
}

// verifyHealthy checks a control plane that needs no remedy. The checks see more than a survey, such as the controllers, and the
// data of large members. If one does not pass, it returns their error.
func (r *recovery) verifyHealthy(ctx context.Context, plane *topology.ControlPlane) (err error) {
	defer r.user.Waiting("the nodes to answer, and the members to compare their data")()
	if r.report.Check, err = r.awaitLeases(ctx, plane, r.cluster.Checks(plane, r.report.Choice.Exclude)); err != nil {
		return err
	}

	r.report.Outcome = NeedsPerson
	switch restarts := stalled(plane); {
	case r.report.Check.Err() == nil:
		r.report.Outcome = NothingToDo
	case len(restarts) > 0:
		r.report.Stalled = restarts[0].On
		return ErrManual
	}
	return r.report.Check.Err()
}

// reviewRestore repeats the survey after a verified restore, because its checks do not cover all problems.
func (r *recovery) reviewRestore(ctx context.Context) {
	before := r.report.Last.Plane
	wasLarge := slices.ContainsFunc(before.Nodes, func(n topology.Node) bool { return n.Report != nil && n.Report.Data.QuotaUse > 0.5 })
	costsTooMuch := r.InPods && !wasLarge // the survey of a StatefulSet needs new pods
	if r.report.Outcome != Recovered || costsTooMuch {
		return
	}

	wasOnlyAdded := func(name string) bool { // no survey knows such a member after a restore
		n := before.Node(name)
		return n != nil && n.Host == "" && n.Member != nil && n.Member.Name == ""
	}
	r.report.Choice.Exclude = slices.DeleteFunc(slices.Clone(r.report.Choice.Exclude), wasOnlyAdded)

	choice := r.report.Choice
	if r.report.LeftOut { // status with the same flags still sees these machines
		choice = topology.Choice{Exclude: slices.DeleteFunc(slices.Clone(r.Choice.Exclude), wasOnlyAdded)}
	}
	r.review(ctx, choice)
}

// review finds the problems that remain after a success, as status would report them with these flags.
func (r *recovery) review(ctx context.Context, choice topology.Choice) {
	defer r.user.Waiting("the nodes to report their state")()
	plane, err := r.cluster.Survey(ctx, fleet.SurveyRequest{Choice: choice, Backup: r.Backup})
	if err != nil {
		r.user.Warn("warning: it is not known whether the cluster has other problems: " + err.Error())
		return
	}
	r.report.Review = Choose(plane, false)
}

package noderejoin

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// Run carries out a plan as a new run in folder. If a step fails before the member is a voter, all steps
// are undone.
func Run(ctx context.Context, folder *journal.Folder, plan *Plan, o noderun.Options) (*journal.Run, error) {
	fresh := plan.Node.NewData
	if plan.Aside != "" {
		fresh = plan.Aside
	}
	for _, dir := range []string{fresh, plan.Node.NewWAL} {
		if dir != "" && noderun.IsThere(dir) {
			return nil, hint.New(fmt.Errorf("%w: %s exists", safety.ErrNode, dir), "make a new plan")
		}
	}

	text, err := plan.Encode()
	if err != nil {
		return nil, err
	}
	return noderun.Begin(ctx, folder, text, o, prepare)
}

// Resume continues an interrupted run, or its rollback.
func Resume(ctx context.Context, run *journal.Run, o noderun.Options) error {
	return noderun.Resume(ctx, run, o, prepare)
}

// Rollback undoes a run. It returns workflow.ErrCommitted after the member has become a voter.
func Rollback(ctx context.Context, run *journal.Run, o noderun.Options) error {
	return noderun.Rollback(ctx, run, o, prepare)
}

// machine carries out a plan on this node.
type machine struct {
	*noderun.Machine
	plan  *Plan
	sized bool // Serve allows for the size of the data

	noLearner   bool // it is certain that the run has not added a learner
	etcdWasDown bool // it is certain that the old etcd did not serve when it was disabled
}

// prepare returns the machine for a run. noderun calls it when a run begins, is resumed or is rolled back.
func prepare(run *journal.Run, o noderun.Options) (*noderun.Machine, error) {
	plan, err := Decode(run.Plan())
	if err != nil {
		return nil, err
	}

	shared, err := noderun.Open(run, &plan.Node, o)
	if err != nil {
		return nil, err
	}
	shared.Committed = "the node is a member again"

	state := run.State()
	_, begun := state.Step(stepMember)
	m := &machine{Machine: shared, plan: plan, noLearner: !begun}
	m.Phases = m.phases()
	return shared, nil
}

// stepDirectory is the step after which etcd's directory belongs to this run.
const stepDirectory = "join/directory"

// stepMember is the step that replaces the old member by a learner.
const stepMember = "join/member"

// Steps returns the names of all steps of a rejoin in order, as recorded in the journal.
func Steps() []string { return workflow.Names((&machine{Machine: new(noderun.Machine)}).phases()) }

// phases returns all steps of a rejoin in order. The journal identifies them by their names, which must not
// change.
func (m *machine) phases() []workflow.Phase {
	return []workflow.Phase{
		{Name: "stage", Steps: []workflow.Step{
			{Name: "keep-manifests", Do: m.Keep},
		}},
		{Name: "stop", Steps: []workflow.Step{
			{Name: "manifests", Do: m.takeOut, Undo: m.serveAgain},
			{Name: "containers", Do: m.halt},
			{Name: "prove", Do: m.prove},
		}},
		{Name: "join", Steps: []workflow.Step{
			{Name: "directory", Do: m.makeDirectory, Undo: m.removeDirectory},
			{Name: "member", Do: m.addMember, Undo: m.removeMember},
			{Name: "manifest", Do: m.edit, Undo: m.unedit},
			{Name: "etcd", Do: m.startEtcd, Undo: m.stopEtcd},
			{Name: "promote", Do: m.promote, Done: m.promoted, Commit: true},
		}},
		{Name: "start", Steps: []workflow.Step{
			{Name: "control-plane", Do: m.StartClients},
		}},
		{Name: "verify", Steps: []workflow.Step{
			{Name: "ready", Do: m.serve},
		}},
		{Name: "post-rejoin", Steps: []workflow.Step{
			{Name: "barrier", Do: m.PutBarriers},
			{Name: "tidy", Do: m.Tidy},
		}},
	}
}

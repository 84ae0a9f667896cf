package noderun

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// ErrFinished is returned for a run that has ended.
var ErrFinished = errors.New("nothing is left to do")

// Prepare returns the machine for a run, with these options. It reads the plan from the run.
type Prepare func(*journal.Run, Options) (*Machine, error)

func (p Prepare) machine(ctx context.Context, run *journal.Run, o Options) (*Machine, error) {
	if err := o.Traced(ctx); err != nil {
		return nil, err
	}
	return p(run, o)
}

// Begin carries out a plan as a new run in folder. If a step fails before the commit point, all steps are
// undone. See workflow.Run for the errors.
func Begin(ctx context.Context, folder *journal.Folder, plan []byte, o Options, prepare Prepare) (*journal.Run, error) {
	run, err := folder.Create(plan)
	if err != nil {
		return nil, err
	}
	m, err := prepare.machine(ctx, run, o)
	if err == nil {
		defer m.Close()
		err = m.checkRollback(ctx)
	}
	if err != nil {
		return run, errors.Join(err, run.Finish(journal.RolledBack)) // no step was begun
	}
	return run, m.Forward(ctx)
}

// Resume continues an interrupted run, or its rollback.
func Resume(ctx context.Context, run *journal.Run, o Options, prepare Prepare) error {
	if run.State().Outcome != "" {
		return finished(run)
	}

	m, err := prepare.machine(ctx, run, o)
	if err != nil {
		return err
	}
	defer m.Close()

	if run.State().GoingBack {
		return m.rollback(ctx)
	}
	if err := m.checkRollback(ctx); err != nil {
		return err
	}
	return m.Forward(ctx)
}

// Rollback undoes a run. It returns workflow.ErrCommitted after the commit point.
func Rollback(ctx context.Context, run *journal.Run, o Options, prepare Prepare) error {
	state := run.State()
	switch {
	case state.Outcome == journal.RolledBack:
		return finished(run)
	case len(state.Steps) == 0 && state.Outcome == "":
		return run.Finish(journal.RolledBack) // no step was begun, so the state of the node does not matter
	}

	m, err := prepare.machine(ctx, run, o)
	if err != nil {
		return err
	}
	defer m.Close()
	return m.rollback(ctx)
}

func finished(run *journal.Run) error {
	return hint.New(fmt.Errorf("%w: run %s is %s", ErrFinished, run.Name, run.State().Outcome), "check its steps: %s", hint.OnNode("runs", run.Name))
}

// Forward executes the remaining steps. If the rollback after a failed step finds that the other nodes have
// committed, the run is committed on this node, too, and continues.
func (m *Machine) Forward(ctx context.Context) error {
	options := workflow.Options{NoRollback: m.NoRollback, Progress: m.Progress}
	before := m.Run.State()
	err := workflow.Run(ctx, m.Run, m.Phases, options)
	if after := m.Run.State(); errors.Is(err, workflow.ErrCommitted) && after.Committed && !before.Committed && ctx.Err() == nil {
		err = workflow.Run(ctx, m.Run, m.Phases, options)
	}
	return m.explain(err)
}

func (m *Machine) rollback(ctx context.Context) error {
	return m.explain(workflow.Rollback(ctx, m.Run, m.Phases, m.Progress))
}

// explain adds a hint with the next command to an error of the workflow.
func (m *Machine) explain(err error) error {
	state := m.Run.State()
	refused := errors.Is(err, workflow.ErrCommitted)
	resume := hint.OnNode("resume", m.Run.Name)
	rollback := hint.OnNode("rollback", m.Run.Name)
	remedy := hint.AdviceOf(err).Or(hint.Advise("fix the cause"))
	var wayBack hint.Advice
	if m.WayBack != nil {
		wayBack = hint.Advise("; to return to the old data, restore it: %s", *m.WayBack)
	}

	stuck := errors.Is(err, workflow.ErrStuck)
	switch {
	case refused && !stuck && state.Outcome == "":
		return hint.New(err, "%s: finish it: %s%s", m.Committed, resume, wayBack)
	case refused && !stuck:
		return hint.New(err, "%s%s", m.Committed, wayBack.Or(hint.Advise("; check the cluster: %s", hint.Plugin("check"))))
	case stuck && state.GoingBack:
		return hint.New(err, "%s, then: %s", remedy, rollback)
	case stuck && state.Committed:
		return hint.New(err, "%s: %s, then: %s%s", m.Committed, remedy, resume, wayBack)
	case stuck:
		return hint.New(err, "%s, then resume it: %s; or roll it back: %s", remedy, resume, rollback)
	}
	return err
}

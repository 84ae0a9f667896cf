package workflow

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
)

// Options control how a run is carried out.
type Options struct {
	NoRollback bool     // do not roll back a run that fails
	Progress   Progress // may be nil
}

type runner struct {
	*journal.Run
	steps    []named
	progress Progress
}

func newRunner(run *journal.Run, phases []Phase, p Progress) (*runner, error) {
	steps, err := list(phases)
	if err != nil {
		return nil, err
	}

	if p == nil {
		p = silent{}
	}

	r := &runner{run, steps, p}
	for _, s := range run.State().Steps {
		if _, known := r.find(s.Name); !known {
			return nil, fmt.Errorf("%w: this version has no step %s, but the run does", ErrPhases, s.Name)
		}
	}
	return r, nil
}

func (r *runner) find(id string) (named, bool) {
	for _, s := range r.steps {
		if s.id == id {
			return s, true
		}
	}
	return named{}, false
}

// Run carries out the remaining steps of a run. If a step fails or the context ends before the commit point,
// it rolls back and returns ErrRolledBack with the cause. It returns ErrStuck if the run can neither
// continue nor be rolled back.
func Run(ctx context.Context, run *journal.Run, phases []Phase, o Options) error {
	r, err := newRunner(run, phases, o.Progress)
	if err != nil {
		return err
	}
	if run.State().GoingBack {
		return fmt.Errorf("%w: the run is rolling back", ErrStuck)
	}

	for _, s := range r.steps {
		if err := r.forward(ctx, s); err != nil {
			return r.fail(ctx, s, err, o)
		}
	}

	if err := r.Finish(journal.Complete); err != nil {
		return fmt.Errorf("%w: %w", ErrStuck, err)
	}
	return nil
}

// fail rolls back a run after step s has failed, if that is still possible.
func (r *runner) fail(ctx context.Context, s named, err error, o Options) error {
	err = fmt.Errorf("step %s: %w", s.id, err)
	if o.NoRollback || r.State().Committed {
		return fmt.Errorf("%w: %w", ErrStuck, err)
	}
	if back := r.back(context.WithoutCancel(ctx)); back != nil {
		if !errors.Is(back, ErrStuck) {
			back = fmt.Errorf("%w: %w", ErrStuck, back)
		}
		return errors.Join(back, err)
	}
	return fmt.Errorf("%w: %w", ErrRolledBack, err)
}

// forward carries out a step, unless it is done.
func (r *runner) forward(ctx context.Context, s named) error {
	state := r.State()
	before, begun := state.Step(s.id)
	if before.Event == journal.Done {
		return r.commit(s)
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	if begun && s.Done != nil { // an earlier process may have done it
		if done, err := s.Done(ctx); err != nil {
			return err
		} else if done && before.Event == journal.Intent {
			return errors.Join(r.Done(s.id), r.commit(s))
		}
	}

	if err := r.Intent(s.id); err != nil {
		return err
	}

	r.progress.Begin(s.phase, s.Name, false)
	err := s.do(ctx)
	r.progress.End(s.phase, s.Name, false, err)
	if err != nil {
		return errors.Join(err, r.Failed(s.id, err))
	}

	if err := r.Done(s.id); err != nil {
		return err
	}
	return r.commit(s)
}

// attempts limits the calls of Do for a step whose Done finds no effect.
const attempts = 3

// do carries out a step and checks it. A server can stop serving between Do and Done, as etcd does during an election.
// The next Do then waits for the server again, or returns the reason why it does not serve.
func (s named) do(ctx context.Context) error {
	for range attempts {
		if err := s.Do(ctx); err != nil {
			return err
		}
		if s.Done == nil {
			return nil
		}

		done, err := s.Done(ctx)
		if err != nil {
			return err
		}
		if done {
			return nil
		}
	}
	return errNotDone
}

// commit records that the run is committed, if s is the commit point.
func (r *runner) commit(s named) error {
	if !s.Commit || r.State().Committed {
		return nil
	}
	return r.Commit()
}

// Rollback undoes the steps of a run in reverse order. It returns ErrCommitted after the commit point. If a
// step cannot be undone, it stops and returns ErrStuck. The next call continues with that step.
func Rollback(ctx context.Context, run *journal.Run, phases []Phase, p Progress) error {
	r, err := newRunner(run, phases, p)
	if err != nil {
		return err
	}
	return r.back(ctx)
}

func (r *runner) back(ctx context.Context) error {
	if err := r.checkCommit(ctx); err != nil {
		return err
	}
	if err := r.mayUndo(ctx); err != nil {
		return err
	}

	state := r.State()
	for _, step := range state.ToUndo() {
		s, _ := r.find(step.Name)
		if err := r.undo(ctx, s); err != nil {
			return fmt.Errorf("%w: undo step %s: %w", ErrStuck, s.id, err)
		}
	}

	return r.Finish(journal.RolledBack)
}

// checkCommit returns an error unless it is certain that the commit point was not reached. The journal alone
// does not prove this: the process may have been killed, or received no answer, before it could record the
// commit.
func (r *runner) checkCommit(ctx context.Context) error {
	state := r.State()
	if state.Committed {
		return ErrCommitted
	}

	for _, s := range r.steps {
		step, begun := state.Step(s.id)
		if !s.Commit || !begun || step.Event == journal.Undone || step.Event == journal.Undoing {
			continue
		}

		done, err := s.Done(ctx)
		switch {
		case err != nil:
			return fmt.Errorf("%w: cannot determine whether step %s was done: %w", ErrStuck, s.id, err)
		case done || step.Event == journal.Done:
			return errors.Join(ErrCommitted, r.Commit())
		}
	}
	return nil
}

// mayUndo calls MayUndo of every step that was begun.
func (r *runner) mayUndo(ctx context.Context) error {
	state := r.State()
	for _, step := range state.ToUndo() {
		s, _ := r.find(step.Name)
		if s.MayUndo == nil {
			continue
		}

		err := s.MayUndo(ctx)
		switch {
		case err == nil:
		case errors.Is(err, ErrCommitted) && !state.GoingBack:
			return errors.Join(err, r.Commit())
		default:
			return fmt.Errorf("%w: step %s may not be undone: %w", ErrStuck, s.id, err)
		}
	}
	return nil
}

func (r *runner) undo(ctx context.Context, s named) error {
	if err := r.Undoing(s.id); err != nil {
		return err
	}
	r.progress.Begin(s.phase, s.Name, true)
	var err error
	if s.Undo != nil {
		err = s.Undo(ctx)
	}
	r.progress.End(s.phase, s.Name, true, err)
	if err != nil {
		return errors.Join(err, r.Failed(s.id, err))
	}
	return r.Undone(s.id)
}

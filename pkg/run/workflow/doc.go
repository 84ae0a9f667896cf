// Package workflow carries out the steps of a run, or rolls them back, from wherever an earlier process
// stopped.
//
// A process can be killed after a step is done and before the journal reports it. So Do and Undo must work
// even if the step is already done, completely or in part. Done must determine from the node alone whether
// the step is done.
//
// Steps that the journal reports as done are not checked again, because a later step may have reversed their
// effect. A step that was begun is checked before it is done again, and every step is checked after Do.
// If that check finds no effect, Do is repeated up to two times.
//
// One step may be the commit point (I7). If a step fails before it, everything is undone. After it, the run
// can only be completed. A rollback first determines whether the commit point was reached. If it cannot, it
// undoes nothing.
package workflow

import (
	"context"
	"errors"
	"fmt"
)

var (
	// ErrRolledBack is returned if a step failed and everything was undone.
	ErrRolledBack = errors.New("rolled back")
	// ErrStuck is returned if a run stopped half-way and the user has to decide how to continue.
	ErrStuck = errors.New("stopped half-way")
	// ErrCommitted is returned by a rollback after the commit point.
	ErrCommitted = errors.New("the commit point has been passed")
	// ErrPhases is returned if the phases are invalid, or do not contain all steps of the run.
	ErrPhases = errors.New("the steps do not match the journal")

	errNotDone = errors.New("it ended without an error, but had no effect")
)

// Phase is a named group of steps, as in kubeadm.
type Phase struct {
	Name  string
	Steps []Step
}

// Step is the smallest unit of work that is recorded in the journal.
type Step struct {
	Name   string
	Commit bool // the commit point: after this step, the run cannot be rolled back

	Done func(context.Context) (bool, error) // reports whether the step is done on the node; nil: it is done if Do succeeds
	Do   func(context.Context) error
	Undo func(context.Context) error // nil: there is nothing to undo

	// MayUndo is called before anything is undone, if the step was begun. nil: the step may always be
	// undone. If it returns an error, nothing is undone. ErrCommitted means that other nodes have committed.
	// Then this run is committed, too.
	MayUndo func(context.Context) error
}

// Progress receives the beginning and the result of each step.
type Progress interface {
	Begin(phase, step string, undo bool)
	End(phase, step string, undo bool, err error)
}

type silent struct{}

func (silent) Begin(string, string, bool)      {}
func (silent) End(string, string, bool, error) {}

// named is a step with its name in the journal, PHASE/STEP.
type named struct {
	Step
	phase string
	id    string
}

// Names returns the names of all steps in order, as recorded in the journal.
func Names(phases []Phase) (all []string) {
	for _, p := range phases {
		for _, s := range p.Steps {
			all = append(all, p.Name+"/"+s.Name)
		}
	}
	return all
}

// list returns the steps of all phases in order. It returns ErrPhases if a step is invalid.
func list(phases []Phase) ([]named, error) {
	var steps []named
	seen := map[string]bool{}
	commits := 0
	for _, p := range phases {
		for _, s := range p.Steps {
			id := p.Name + "/" + s.Name
			switch {
			case seen[id]:
				return nil, fmt.Errorf("%w: there are two steps %s", ErrPhases, id)
			case s.Do == nil:
				return nil, fmt.Errorf("%w: step %s has no Do", ErrPhases, id)
			case s.Commit && s.Done == nil:
				return nil, fmt.Errorf("%w: step %s commits, but has no Done", ErrPhases, id)
			}

			seen[id] = true
			if s.Commit {
				commits++
			}
			steps = append(steps, named{s, p.Name, id})
		}
	}

	if commits > 1 {
		return nil, fmt.Errorf("%w: there are %d commit points", ErrPhases, commits)
	}
	return steps, nil
}

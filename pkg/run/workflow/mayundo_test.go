package workflow_test

import (
	"context"
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// Other nodes share the commit point. Before anything is undone, MayUndo must prevent them from committing.
// If they have already committed, this run is committed, too, and can be completed.
func TestMayUndo(t *testing.T) {
	t.Parallel()
	noAnswer := errors.New("no answer")
	for name, tc := range map[string]struct {
		mayUndo   error
		want      error
		done      string
		committed bool
		outcome   journal.Outcome
	}{
		"allowed":                     {nil, workflow.ErrRolledBack, "", false, journal.RolledBack},
		"no answer from another node": {noAnswer, workflow.ErrStuck, "api build", false, ""},
		"other nodes have committed":  {workflow.ErrCommitted, workflow.ErrStuck, "api build", true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, dir := newWorld(), begin(t)
			w.broken["do etcd"] = errors.New("no luck")
			calls := 0
			phases := func() []workflow.Phase {
				p := w.phases()
				p[1].Steps[1].MayUndo = func(context.Context) error { calls++; return tc.mayUndo }
				p[2].Steps[1].MayUndo = func(context.Context) error { t.Error("MayUndo was called for a step that never began"); return nil }
				return p
			}
			_, err := process(t, dir, nowhere, func(run *journal.Run) error {
				return workflow.Run(context.Background(), run, phases(), workflow.Options{})
			})
			state := outcome(t, dir)
			if !errors.Is(err, tc.want) || tc.mayUndo != nil && !errors.Is(err, tc.mayUndo) || calls != 1 {
				t.Errorf("%d calls of MayUndo: %v", calls, err)
			}
			if w.stepsDone() != tc.done || state.Committed != tc.committed || state.GoingBack != (tc.mayUndo == nil) || state.Outcome != tc.outcome {
				t.Errorf("steps done: %q, %+v", w.stepsDone(), state)
			}
			if tc.mayUndo == nil {
				return
			}
			w.broken = map[string]error{}
			if _, err := process(t, dir, nowhere, forward(w, workflow.Options{})); err != nil || w.stepsDone() != all {
				t.Errorf("the run was not completed: %v, steps done: %q", err, w.stepsDone())
			}
		})
	}
}

// A rollback that has begun cannot be replaced by a commit.
func TestMayUndoDuringRollback(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(), begin(t)
	w.broken["do etcd"], w.broken["undo etcd"] = errors.New("no luck"), errors.New("no luck")
	mayUndo := error(nil)
	phases := w.phases()
	phases[1].Steps[1].MayUndo = func(context.Context) error { return mayUndo }
	if _, err := process(t, dir, nowhere, func(run *journal.Run) error {
		return workflow.Run(context.Background(), run, phases, workflow.Options{})
	}); !errors.Is(err, workflow.ErrStuck) {
		t.Fatalf("got %v", err)
	}
	mayUndo = workflow.ErrCommitted
	_, err := process(t, dir, nowhere, func(run *journal.Run) error { return workflow.Rollback(context.Background(), run, phases, nil) })
	if state := outcome(t, dir); !errors.Is(err, workflow.ErrStuck) || state.Committed {
		t.Errorf("%v, %+v", err, state)
	}
}

package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// Solo follows a run in which only one node takes part: a rejoin, or a part of a rebuild.
type Solo struct {
	Fleet     *Fleet
	Node      transport.Node
	Kind      string        // of the plan: noderejoin.Kind or noderebuild.Kind
	ID        string        // of the decision
	Again     string        // command that follows the run again
	Reconnect time.Duration // time limit for a lost connection
	Until     string        // step at which following ends; "" means the end of the run

	shown nodeapi.RunStatus
}

// RebuildReconnect is the time limit for a lost connection to a machine that is rebuilt.
const RebuildReconnect = time.Minute

// JobName returns the name of all jobs of the run, so that only one of them runs at a time.
func (s *Solo) JobName() string {
	if s.Kind == noderebuild.Kind {
		return "rebuild-" + strings.ToLower(s.ID)
	}
	return "rejoin-" + strings.ToLower(s.ID)
}

// Continue starts a job, unless the run is finished or a process is working on it. Then it follows the run.
func (s *Solo) Continue(ctx context.Context, r *nodeapi.Run, job transport.Job) (*nodeapi.Run, error) {
	if !r.Working && !r.Finished() {
		if err := nodeapi.On(s.Node).Start(ctx, job); err != nil {
			return nil, err
		}
	}
	return s.Follow(ctx)
}

// Follow returns the final state of the run, or nil if the run has reached the step Until.
func (s *Solo) Follow(ctx context.Context) (end *nodeapi.Run, err error) {
	show, over := s.Fleet.ShowRun()
	defer over()

	var d *RunDriver
	reached := false
	d = NewRunDriver(s.ID, []string{""}, map[string]transport.Node{"": s.Node}, func(e nodeapi.RunEvent, changed bool) {
		if reached = s.beginsUntil(e.Record); reached {
			return
		}
		s.shown = *d.Status[""]
		if changed {
			show(s.shown)
		}
		end, err = s.outcome(e)
	})
	*d.Status[""] = s.shown

	following, stop := context.WithCancel(ctx)
	defer stop()
	d.Follow(following, func(string) string { return s.JobName() })
	if d.Until(ctx, func() (bool, error) { return reached || end != nil || err != nil, nil }) != nil {
		return nil, s.left(ctx.Err())
	}
	return end, err
}

// left returns the error if the following ends before the run.
func (s *Solo) left(cause error) error {
	again := s.Again
	if s.Kind == noderejoin.Kind { // rejoin refuses a node that has finished in the meantime
		again = hint.Plugin("resume", s.ID).For(s.Fleet)
	}
	return hint.New(cause, "the node continues by itself; to follow it again: %s", again)
}

// beginsUntil reports whether a record is the start of the step Until. r may be nil.
func (s *Solo) beginsUntil(r *journal.Record) bool {
	if r == nil || s.Until == "" {
		return false
	}
	return r.Event == journal.Intent && strings.HasSuffix(r.Step, "/"+s.Until)
}

// outcome returns the final state or the error with which an event ends the following. Otherwise both are nil.
func (s *Solo) outcome(e nodeapi.RunEvent) (*nodeapi.Run, error) {
	name := s.Node.Name()
	switch {
	case e.Absent != "":
		return nil, fmt.Errorf("%s: %s", name, e.Absent)
	case e.End != nil && e.End.RunPlan != nil:
		return e.End, nil
	case e.End != nil && e.End.Error == "": // else the command fails, too, with the reason
		return nil, fmt.Errorf("%w: %s cannot read the plan of run %s", transport.ErrProgram, name, e.End.Name)
	case e.Lost != nil && !errors.Is(e.Lost, transport.ErrConnection):
		return nil, hint.New(e.Lost, "see its log on %s: %s", name, transport.Logs)
	case e.Lost != nil && time.Since(s.shown.LostSince) > s.Reconnect:
		return nil, s.left(e.Lost)
	}
	return nil, nil
}

// Failure returns why a run of one node is not complete, or nil. again is the command that repeats or continues it, and
// undo the rest of the hint for a run that has stopped.
func Failure(n transport.Node, r *nodeapi.Run, again, undo string) error {
	switch r.State {
	case string(journal.Complete):
		return nil
	case string(journal.RolledBack):
		return hint.New(fmt.Errorf("%s: %w: %s", n.Name(), workflow.ErrRolledBack, r.StepError), "fix the cause, and run it again: %s", again)
	}
	return hint.New(fmt.Errorf("%s: %w at step %s: %s", n.Name(), workflow.ErrStuck, r.Step, r.StepError), "fix the cause, then: %s%s", again, undo)
}

// FindSolo finds the unfinished run, or the given one, if only one node takes part in it: a rejoin, or a part of a
// rebuild. Otherwise it returns nil.
func (n *Nodes) FindSolo(ctx context.Context, run string) (at transport.Node, found *nodeapi.Run, err error) {
	lists, errs := nodeapi.All(ctx, n.All, nodeapi.Client.Runs)
	var all []string
	for i, list := range lists {
		r := nodeapi.FindRun(list.Items, run)
		if r == nil || r.RunPlan == nil {
			continue
		}
		if run == "" && r.Finished() {
			continue
		}

		all = append(all, r.DecisionID)
		if found == nil && r.OfOneNode() {
			at = n.All[i]
			found = r
		}
	}

	if found == nil {
		return nil, nil, errors.Join(errs...) // a node without an answer may have the run
	}

	slices.Sort(all)
	if all = slices.Compact(all); len(all) > 1 && found.IsA(noderejoin.Kind) {
		return nil, nil, hint.New(fmt.Errorf("%w: %s are not finished", nodeapi.ErrWhich, notation.List(all)), "name one of them")
	}
	return at, found, nil
}

// ResumeSolo continues a run that FindSolo has found, and returns its final state.
func (f *Fleet) ResumeSolo(ctx context.Context, n transport.Node, r *nodeapi.Run, with settings.Settings) (*nodeapi.Run, error) {
	s := f.solo(n, r, with.Watch)
	return s.Continue(ctx, r, nodeapi.Resume{Run: r.Name, Settings: with}.Job(s.JobName()))
}

// RollbackSolo undoes a run that FindSolo has found, and returns its final state.
func (f *Fleet) RollbackSolo(ctx context.Context, n transport.Node, r *nodeapi.Run, with settings.Settings) (*nodeapi.Run, error) {
	s := f.solo(n, r, with.Watch)
	switch {
	case r.State == string(journal.Complete):
		return nil, hint.New(fmt.Errorf("%w: %s has finished %s", workflow.ErrCommitted, n.Name(), r.Name), "check the status: %s", hint.Plugin("status").For(f))
	case r.Committed:
		return nil, hint.New(fmt.Errorf("%w: %s can no longer roll back %s", workflow.ErrCommitted, n.Name(), r.Name), "finish it: %s", s.Again)
	case r.Working:
		return nil, hint.New(fmt.Errorf("%w: %s is working on %s", journal.ErrUnfinished, n.Name(), r.Name),
			"let it finish: if it fails, it rolls back automatically. To watch it: %s", s.Again)
	}
	return s.Continue(ctx, r, nodeapi.Rollback{Run: r.Name, Settings: with}.Job(s.JobName()))
}

func (f *Fleet) solo(n transport.Node, r *nodeapi.Run, watch time.Duration) *Solo {
	s := &Solo{Fleet: f, Node: n, Kind: r.Kind, ID: r.DecisionID, Again: hint.Plugin("resume", r.Name).For(f), Reconnect: watch}
	if r.IsA(noderebuild.Kind) {
		s.Reconnect = RebuildReconnect
	}
	return s
}

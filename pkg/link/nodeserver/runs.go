package nodeserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// RunsFolder returns the directory with the journals.
func (s Server) RunsFolder() string { return s.Node().Path(s.StateDir) }

func cannotList(err error) error {
	err = fmt.Errorf("cannot list the restores: %w", err)
	if errors.Is(err, fs.ErrPermission) {
		return hint.New(err, "run it as root")
	}
	return err
}

// Runs returns the runs on this node, newest first.
func (s Server) Runs() ([]journal.Summary, error) {
	runs, err := journal.List(s.RunsFolder())
	if err != nil {
		return nil, cannotList(err)
	}
	slices.SortStableFunc(runs, func(a, b journal.Summary) int {
		return cmp.Or(notation.TimeOfRunID(b.Name).Compare(notation.TimeOfRunID(a.Name)), b.State.Begun.Compare(a.State.Begun))
	})
	return runs, nil
}

// FindRun returns a run by its name or decision ID.
func (s Server) FindRun(name string) (journal.Summary, error) {
	runs, err := journal.List(s.RunsFolder())
	if err != nil {
		return journal.Summary{}, cannotList(err)
	}
	run, err := noderestore.Find(runs, name)
	if err != nil {
		err = hint.New(fmt.Errorf("%w in %s", err, s.RunsFolder()), "list them: %s", hint.OnNode("runs"))
	}
	return run, err
}

// RunList returns the summaries of all runs.
func (s Server) RunList() (nodeapi.RunList, error) {
	runs, err := s.Runs()
	if err != nil {
		return nodeapi.RunList{}, err
	}
	busy := journal.Busy(s.RunsFolder())
	list := nodeapi.RunList{Path: s.RunsFolder(), Items: []nodeapi.Run{}}
	for _, run := range runs {
		list.Items = append(list.Items, nodeapi.NewRun(run, busy))
	}
	return list, nil
}

// Journal returns the journal of the run with a name or a decision ID.
func (s Server) Journal(_ context.Context, r nodeapi.JournalRequest) (nodeapi.Journal, error) {
	run, err := s.FindRun(r.Run)
	if err != nil {
		return nodeapi.Journal{}, err
	}
	if run.Err != nil {
		return nodeapi.Journal{}, fmt.Errorf("run %s: %w", run.Name, run.Err)
	}
	return nodeapi.NewJournal(run, journal.Busy(s.RunsFolder())), nil
}

func (s Server) tell(_ context.Context, r nodeapi.TellRequest) error {
	if !slices.Contains([]journal.Signal{journal.Go, journal.Abort, journal.Release}, r.Signal) {
		return invalid("%q is not a signal", r.Signal)
	}
	run, err := s.FindRun(r.Run)
	if err != nil {
		return err
	}

	goesForward := run.State.Outcome == "" && !run.State.GoingBack
	if r.Signal == journal.Abort && noderejoin.IsPlan(run.Plan) && goesForward && journal.Busy(s.RunsFolder()) {
		return hint.New(fmt.Errorf("%w: run %s is a rejoin, which accepts no commands while it is in progress", noderestore.ErrTooLate, run.Name),
			"wait until it has ended, then roll it back if it is not complete: %s", hint.OnNode("runs", run.Name))
	}

	return noderestore.Tell(s.RunsFolder(), run, r.Signal)
}

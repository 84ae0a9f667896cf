package noderestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

func (m *machine) cutover() workflow.Step {
	if m.Part.Mode == noderun.ModeSwap {
		return workflow.Step{Name: "swap", Do: m.swap, Undo: m.swapBack}
	}
	return workflow.Step{Name: "manifest", Do: m.edit, Undo: m.Unedit}
}

func (m *machine) edit(context.Context) error { return m.Edit() }

// swap exchanges the names of the new and the old directories.
func (m *machine) swap(context.Context) error { return m.exchange(true) }

func (m *machine) swapBack(context.Context) error { return m.exchange(false) }

// exchange puts the directories into the requested order. If the log is in a separate directory, an
// interruption can leave the old database with the new log. Until both are exchanged, the new log is marked
// so that etcd cannot start with it.
func (m *machine) exchange(swapped bool) error {
	data := m.dataPair()
	log := [2]string{m.Part.OldWAL, m.Part.NewWAL}
	if m.Part.OldWAL == "" {
		return m.exchangePair(data, swapped)
	}

	newLog, _, err := m.findNew(log)
	if err != nil {
		return err
	}
	if err := datadir.Bar(m.FS, newLog); err != nil {
		return err
	}

	pairs := [][2]string{data, log}
	movedLog := log[1] // path of the new log after the exchange
	if swapped {
		pairs = [][2]string{log, data}
		movedLog = log[0]
	}
	for _, pair := range pairs {
		if err := m.exchangePair(pair, swapped); err != nil {
			return err
		}
	}

	return datadir.Unbar(m.FS, movedLog)
}

// findNew inspects a pair of directories to find the new one, because an earlier process may have been
// killed between two exchanges.
func (m *machine) findNew(pair [2]string) (newDir, other string, err error) {
	first, firstErr := m.isNew(pair[0])
	second, secondErr := m.isNew(pair[1])

	switch {
	case first && second:
		return "", "", fmt.Errorf("%w: both %s and %s have the ID of the new cluster", noderun.ErrSwap, pair[0], pair[1])
	case !first && !second:
		err := errors.Join(firstErr, secondErr)
		if err == nil {
			err = errors.New("neither has the ID of the new cluster")
		}
		return "", "", fmt.Errorf("%w: cannot determine which of %s and %s is the new directory: %w", noderun.ErrSwap, pair[0], pair[1], err)
	case first:
		return pair[0], pair[1], nil
	}
	return pair[1], pair[0], nil
}

// exchangePair exchanges two directories, unless they are already in the requested order.
func (m *machine) exchangePair(pair [2]string, swapped bool) error {
	newDir, other, err := m.findNew(pair)
	if err != nil {
		return err
	}
	if (newDir == pair[0]) == swapped {
		return nil
	}

	if _, err := os.Lstat(other); errors.Is(err, fs.ErrNotExist) {
		return m.FS.Rename(newDir, other) // there is no old directory
	}
	if err := m.FS.Exchange(newDir, other); err != nil {
		return fmt.Errorf("exchange %s and %s: %w", newDir, other, err)
	}
	return nil
}

// dataPair returns the directories to exchange for etcd's data: usually the directory "member" in both data
// directories. The data directories themselves may be mount points or links, contain the log as well, or be
// nested.
func (m *machine) dataPair() [2]string {
	pair := [2]string{m.Part.OldData, m.Part.NewData}
	for _, dir := range pair {
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			return pair // there is no old directory
		}
	}
	// Earlier versions exchanged the data directories themselves, including other files in them. A run that
	// such a version has begun is rolled back in the same way.
	if entries, err := os.ReadDir(pair[1]); err == nil && len(entries) > 1 {
		return pair
	}
	return [2]string{filepath.Join(pair[0], member), filepath.Join(pair[1], member)}
}

// member is the directory inside a data directory that contains all of etcd's data.
const member = "member"

// isNew reports whether a data or log directory belongs to the new cluster. The old directory may be damaged
// or missing, so an error only matters if the other directory is not the new one.
func (m *machine) isNew(dir string) (bool, error) {
	if dir == m.Part.OldWAL || dir == m.Part.NewWAL {
		id, err := noderun.ClusterOfLog(dir)
		return err == nil && id == m.plan.Decision.ClusterID, err
	}
	if filepath.Base(dir) == member {
		dir = filepath.Dir(dir)
	}
	db, err := evidence.FromSnapshot(datadir.DBPath(dir))
	return err == nil && slices.ContainsFunc(db.Members, func(e schema.Member) bool { return notation.IDField(e.ID) == m.memberID() }), err
}

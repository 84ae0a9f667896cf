package noderejoin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// directories returns pairs of directories, for the data and for the log if that is separate. In mode
// manifest, etcd moves from the first directory to the second. In mode swap, it keeps the first one, and
// its old data moves to the second.
func (m *machine) directories() [][2]string {
	pairs := [][2]string{{m.Part.OldData, m.Part.NewData}}
	if m.Part.OldWAL != "" {
		pairs = append(pairs, [2]string{m.Part.OldWAL, m.Part.NewWAL})
	}
	return pairs
}

func (m *machine) swaps() bool { return m.Part.Mode == noderun.ModeSwap }

// place returns the directories of a pair: fresh is for the new data, old has the old data, and aside is
// where existing data in fresh is moved. aside may be "".
func (m *machine) place(pair [2]string) (fresh, old, aside string) {
	if m.swaps() {
		return pair[0], pair[1], pair[1]
	}
	return pair[1], pair[0], m.plan.Aside
}

// movedLog returns the directory of an old log that moves together with its data, and its new directory.
// Both are "" if the log is in the data directory or does not move.
func (m *machine) movedLog() (place, aside string) {
	if !m.swaps() {
		return "", ""
	}
	return m.Part.OldWAL, m.Part.NewWAL
}

// makeDirectory prepares the directories in which etcd starts. Old data in them is moved aside
// completely (I3). If the log is in a separate directory, it is marked as unusable until both are moved, so
// that etcd cannot start with only one of them after an interruption.
func (m *machine) makeDirectory(context.Context) error {
	log, aside := m.movedLog()
	if err := datadir.Bar(m.FS, log); err != nil {
		return err
	}

	for i, pair := range m.directories() {
		fresh, old, aside := m.place(pair)
		if i == 0 && aside != "" && noderun.IsThere(fresh) {
			if err := m.moveData(fresh, aside); err != nil {
				return err
			}
			continue
		}

		if aside != "" {
			if err := m.moveAside(fresh, aside); err != nil {
				return err
			}
		}
		if err := m.makeEmpty(fresh, old); err != nil {
			return err
		}
	}

	return datadir.Unbar(m.FS, aside)
}

// Entries of a data directory. An earlier run may have left a barrier there: a file that keeps etcd from starting.
const (
	member = "member" // the directory with all of etcd's data, or a barrier in its place
	proxy  = "proxy"  // a barrier next to the data: etcd refuses a data directory with both names
)

// moveData moves etcd's data and barriers from one data directory to another. The directory itself stays, because it
// may be a mount point or a link, and other programs may keep files in it.
func (m *machine) moveData(from, to string) error {
	for _, name := range []string{member, proxy} { // proxy is last, so that etcd cannot start with the old data meanwhile
		if !noderun.IsThere(filepath.Join(from, name)) {
			continue
		}
		if err := m.FS.MkdirLike(to, from); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := m.FS.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

// moveDataBack undoes moveData. It moves all entries, because earlier versions have renamed the directory or its link.
func (m *machine) moveDataBack(aside, dir string) error {
	if info, err := os.Lstat(aside); err != nil {
		return err
	} else if !info.IsDir() || !noderun.IsThere(dir) {
		return m.moveBack(aside, dir)
	}

	entries, err := os.ReadDir(aside)
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(entries) { // the barrier "proxy" returns before the data
		if err := m.moveBack(filepath.Join(aside, e.Name()), filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}

	return barrier.RemoveEmpty(m.FS, aside)
}

// moveBack renames aside to path. Files that another program has written there meanwhile move to PATH.old.
func (m *machine) moveBack(aside, path string) error {
	if err := barrier.RemoveEmpty(m.FS, path); err != nil {
		return err
	}
	if noderun.IsThere(path) {
		if err := m.FS.Rename(path, hint.Aside(path)); err != nil {
			return err
		}
	}
	return m.FS.Rename(aside, path)
}

// moveAside renames a directory that is not empty. It does nothing if an interrupted process has already
// done that.
func (m *machine) moveAside(dir, aside string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case len(entries) == 0:
		return nil
	}
	return m.FS.Rename(dir, aside)
}

// makeEmpty creates an empty directory and its parents, with the owners and permissions of like and its
// parents.
func (m *machine) makeEmpty(dir, like string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case err == nil && len(entries) > 0:
		return fmt.Errorf("%w: %s is not empty", safety.ErrNode, dir)
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}

	if !noderun.IsThere(filepath.Dir(dir)) {
		if err := m.makeEmpty(filepath.Dir(dir), filepath.Dir(like)); err != nil {
			return err
		}
	}
	return m.FS.MkdirLike(dir, like) // with the same owner, because etcd may not run as root
}

// beginLog writes the beginning of the log that etcd itself would write as this node's new member.
func (m *machine) beginLog(members noderun.ClusterView) error {
	own := members.Own
	if own == nil {
		return fmt.Errorf("%w: the learner was removed", safety.ErrCluster)
	}
	cluster, err := strconv.ParseUint(m.plan.ClusterID, 16, 64)
	if err != nil {
		return fmt.Errorf("%w: the ID of the cluster: %w", ErrPlan, err)
	}

	log, err := datadir.EncodeJoiningWAL(datadir.Metadata{MemberID: own.ID, ClusterID: cluster})
	if err != nil {
		return err
	}

	if err := m.removeFetched(); err != nil { // remove the remains of an interrupted process
		return err
	}

	dir := m.Part.WALDir()
	if dir == "" {
		dir = datadir.WALDir(m.Part.DataDir())
		for _, path := range []string{filepath.Dir(dir), dir} {
			if err := m.FS.MkdirLike(path, m.Part.DataDir()); err != nil {
				return err
			}
		}
	}

	files := m.FS
	if files.Owner, err = durable.OwnerOf(dir); err != nil {
		return err
	}

	path := filepath.Join(dir, datadir.WALName(0, 0))
	if err := files.WriteFile(path+".part", log); err != nil {
		return err
	}
	return files.Rename(path+".part", path)
}

// removeDirectory undoes makeDirectory. It removes only empty directories.
func (m *machine) removeDirectory(context.Context) error {
	log, aside := m.movedLog()
	if err := datadir.Bar(m.FS, aside); err != nil {
		return err
	}

	for i, pair := range slices.Backward(m.directories()) { // the log first, because it is marked as unusable
		fresh, _, aside := m.place(pair)
		var err error
		switch {
		case aside == "":
			err = barrier.RemoveEmpty(m.FS, fresh)
		case !noderun.IsThere(aside): // there was no old data
		case i == 0:
			err = m.moveDataBack(aside, fresh)
		default:
			err = m.moveBack(aside, fresh)
		}
		if err != nil {
			return err
		}
	}

	return datadir.Unbar(m.FS, log)
}

// removeFetched removes the data that etcd has copied from the cluster into this run's directories. That
// data belongs to a member that no longer exists.
func (m *machine) removeFetched() error {
	state := m.Run.State()
	if step, ok := state.Step(stepDirectory); !ok || step.Event != journal.Done {
		return fmt.Errorf("%w: %s was not created by this rejoin", safety.ErrNode, m.Part.DataDir())
	}

	if err := datadir.Bar(m.FS, m.Part.WALDir()); err != nil {
		return err
	}
	if err := barrier.DataLayout.Clear(m.FS, m.Part.DataDir()); err != nil {
		return err
	}
	if m.Part.WALDir() == "" {
		return nil
	}
	return barrier.LogLayout.Clear(m.FS, m.Part.WALDir()) // the mark that makes the log unusable is last, because of its name
}

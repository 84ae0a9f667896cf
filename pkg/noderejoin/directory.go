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

	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/internal/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/internal/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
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

// makeDirectory creates the empty directories in which etcd starts. Old data in them is moved aside
// completely (I3). If the log is in a separate directory, it is marked as unusable until both are moved, so
// that etcd cannot start with only one of them after an interruption.
func (m *machine) makeDirectory(context.Context) error {
	log, aside := m.movedLog()
	if err := datadir.Bar(m.FS, log); err != nil {
		return err
	}
	for _, pair := range m.directories() {
		fresh, old, aside := m.place(pair)
		if m.inMount(fresh) {
			if err := m.moveMember(fresh, aside); err != nil {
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

// inMount reports whether dir is etcd's data directory and a mount point, so that its old data stays inside it.
func (m *machine) inMount(dir string) bool {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return m.swaps() && filepath.Dir(m.Part.NewData) == dir
}

// member is the directory inside a data directory that contains all of etcd's data.
const member = "member"

// moveMember moves etcd's data from one data directory to another, if there is any.
func (m *machine) moveMember(from, to string) error {
	if !noderun.IsThere(filepath.Join(from, member)) {
		return nil
	}
	if err := m.FS.MkdirLike(to, from); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return m.FS.Rename(filepath.Join(from, member), filepath.Join(to, member))
}

// moveAside renames a directory that is not empty. It does nothing if an interrupted process has already
// done that.
func (m *machine) moveAside(dir, aside string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0:
		return nil
	case err != nil:
		return err
	}
	return m.FS.Rename(dir, aside)
}

// makeEmpty creates an empty directory and its parents, with the owners and permissions of like and its
// parents.
func (m *machine) makeEmpty(dir, like string) error {
	entries, err := os.ReadDir(dir)
	switch {
	case err == nil && len(entries) > 0:
		return fmt.Errorf("%w: %s is not empty", ErrNode, dir)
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
func (m *machine) beginLog(members []etcdclient.Member) error {
	own, ok := m.plan.own(members)
	if !ok {
		return fmt.Errorf("%w: the learner was removed", ErrCluster)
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
	dir := m.plan.wal()
	if dir == "" {
		dir = datadir.WALDir(m.plan.DataDir())
		for _, path := range []string{filepath.Dir(dir), dir} {
			if err := m.FS.MkdirLike(path, m.plan.DataDir()); err != nil {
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
	for _, pair := range slices.Backward(m.directories()) { // the log first, because it is marked as unusable
		fresh, _, aside := m.place(pair)
		if aside != "" && !noderun.IsThere(aside) { // there was no old data
			continue
		}
		if m.inMount(fresh) {
			if err := m.moveMember(aside, fresh); err != nil {
				return err
			}
			fresh, aside = aside, "" // it is empty now
		}
		if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if aside != "" {
			if err := m.FS.Rename(aside, fresh); err != nil {
				return err
			}
		}
	}
	return datadir.Unbar(m.FS, log)
}

// removeFetched removes the data that etcd has copied from the cluster into this run's directories. That
// data belongs to a member that no longer exists.
func (m *machine) removeFetched() error {
	state := m.Run.State()
	if step, ok := state.Step(stepDirectory); !ok || step.Event != journal.Done {
		return fmt.Errorf("%w: %s was not created by this run", ErrNode, m.plan.DataDir())
	}
	if err := datadir.Bar(m.FS, m.plan.wal()); err != nil {
		return err
	}
	for _, dir := range []string{m.plan.DataDir(), m.plan.wal()} { // the mark that makes the log unusable is removed last, because of its name
		if dir == "" {
			continue
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if m.inMount(dir) && e.Name() != member { // the old data, and other files on that disk
				continue
			}
			if err := m.FS.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

package noderestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// stage creates the new data directory, complete or not at all (I2).
func (m *machine) stage(ctx context.Context) error {
	d := &m.plan.Decision
	cluster, err := d.Cluster()
	if err != nil {
		return err
	}

	// An interrupted process may have left an incomplete result, such as a log without a database.
	if err := m.unstage(ctx); err != nil {
		return err
	}
	into := target(m.Part)
	if err := m.makeParents(into); err != nil {
		return err
	}

	defer m.Snapshot.Close() // an unwrapped copy in TMPDIR may use memory that etcd needs

	endLowPriority := task.LowerPriorityUnless(m.Urgent) // the old cluster may still be serving from this disk
	done, err := restore.Run(ctx, restore.Config{
		Path: d.Snapshot.Path, Input: m.Snapshot, Cluster: cluster, Targets: []restore.Target{into},
		ExpectSHA256: d.Snapshot.SHA256, SkipHashCheck: d.Snapshot.SkipHashCheck, AllowCorrupt: d.Snapshot.Corrupt,
		Bump:          restore.Bump{Mode: restore.BumpBy, By: d.Proof.Bump},
		MarkCompacted: true, Lock: true,
		TargetVersion: d.TargetVersion,
		Progress:      m.Progress, FS: m.FS,
	})
	endLowPriority()
	if err != nil {
		return err
	}

	if done.Revision.Restored != d.Revision { // check this before any component is stopped
		return hint.New(fmt.Errorf("%w: its snapshot and bump result in revision %d instead of %d", ErrPlan, done.Revision.Restored, d.Revision), "make a new plan")
	}
	if m.Part.Mode == noderun.ModeSwap {
		return m.tryExchange()
	}
	return nil
}

// tryExchange checks that the file system can exchange two names, before any component is stopped.
func (m *machine) tryExchange() error {
	if _, err := os.Stat(m.Part.OldData); err != nil { // there is nothing to exchange
		return nil
	}

	probe := filepath.Join(m.Part.NewData, member, "probe")
	a := filepath.Join(probe, "a")
	b := filepath.Join(probe, "b")
	err := errors.Join(m.FS.Mkdir(probe), m.FS.Mkdir(a), m.FS.Mkdir(b))
	if err == nil {
		err = m.FS.Exchange(a, b)
	}

	if errors.Is(err, durable.ErrNoExchange) && m.Part.Service() == "" {
		err = hint.New(fmt.Errorf("%w: %w", noderun.ErrSwap, err), "%s", kubeadm.Node{}.Setup().Installer.NoSwap())
	}
	return errors.Join(err, m.FS.RemoveAll(probe))
}

// target returns the directories for the new data of a node.
func target(p *noderun.Part) restore.Target {
	t := restore.Target{Member: p.Member, DataDir: p.NewData, WALDir: p.NewWAL, Like: p.OldData}
	if _, err := os.Stat(t.Like); errors.Is(err, fs.ErrNotExist) {
		t.Like = "" // the old directory is missing, so the new one belongs to root
	}
	return t
}

// makeParents creates the parents of the new directories, if the directories are not volumes themselves.
func (m *machine) makeParents(t restore.Target) error {
	for _, pair := range [][2]string{{t.DataDir, m.Part.OldData}, {t.WALDir, m.Part.OldWAL}} {
		if pair[0] == "" {
			continue
		}
		if err := m.makeParent(filepath.Dir(pair[0]), filepath.Dir(pair[1])); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) makeParent(dir, like string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := m.makeParent(filepath.Dir(dir), filepath.Dir(like)); err != nil {
		return err
	}
	return m.FS.MkdirLike(dir, like) // with the same permissions, because etcd may not run as root
}

// staged reports whether the new data directory exists.
func (m *machine) staged(context.Context) (bool, error) {
	return m.stagedAt(m.Part.NewData)
}

// unstage removes the new directories, including the remains of an interrupted process. It removes only
// data of the plan's cluster, which has not been used yet (I3). Files that a job has saved in the pod of
// the new etcd stay.
func (m *machine) unstage(context.Context) error {
	if err := restore.Sweep(m.FS, target(m.Part)); err != nil {
		return err
	}

	for _, dir := range []string{m.Part.NewData, m.Part.NewWAL} { // the log last, because it shows to which cluster the data belongs
		if dir == "" {
			continue
		}
		ours, err := m.stagedAt(dir)
		if err != nil {
			return err
		}

		layout := barrier.DataLayout
		if dir == m.Part.NewWAL {
			layout = barrier.LogLayout
		}
		if err := layout.Finish(m.FS, dir); err != nil {
			return err
		}
		if ours {
			if err := layout.Remove(m.FS, dir); err != nil {
				return err
			}
		}

		m.removeParents(filepath.Dir(dir))
	}
	return nil
}

// stagedAt reports whether one of the new directories exists and belongs to the plan's cluster.
func (m *machine) stagedAt(dir string) (bool, error) {
	ask := func() (string, error) { return clusterOf(m.Part.NewData, m.Part.NewWAL) }
	if dir == m.Part.NewWAL {
		ask = func() (string, error) { return noderun.ClusterOfLog(m.Part.NewWAL) }
	}
	id, err := ask()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, datadir.ErrNotDataDir) {
		return false, nil
	}
	return err == nil && id == m.plan.Decision.ClusterID, err
}

// removeParents removes the directories that makeParents has created, if they are empty.
func (m *machine) removeParents(dir string) {
	for strings.Contains(dir, m.plan.Decision.ID) {
		if os.Remove(dir) != nil {
			return
		}
		dir = filepath.Dir(dir)
	}
}

// clusterOf returns the ID of the cluster to which a data directory belongs, in hexadecimal.
func clusterOf(data, wal string) (string, error) {
	if wal == "" {
		wal = datadir.WALDir(data)
	}
	if _, err := os.Stat(datadir.DBPath(data)); err != nil {
		return "", err
	}
	return noderun.ClusterOfLog(wal)
}

package noderestore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// takeOut disables all pods of the control plane.
func (m *machine) takeOut(ctx context.Context) error {
	m.noteHelpers(ctx)
	return m.TakeOut(ctx)
}

// beginHalt disables the control plane, and does not wait for its end. The kubelet stops the pods while the next step writes
// the new data.
func (m *machine) beginHalt(ctx context.Context) error {
	if err := m.takeOut(ctx); err != nil {
		return err
	}
	m.KillStrandedAPIServer(ctx)
	return nil
}

// halt stops the pods and waits until they have stopped.
func (m *machine) halt(ctx context.Context) error {
	go m.preload(ctx)
	m.KillStrandedAPIServer(ctx)
	return m.Halt(ctx)
}

// preload reads the new database into memory while the disk is idle, because etcd reads all of it twice
// before it is ready.
func (m *machine) preload(ctx context.Context) {
	if f, err := os.Open(datadir.DBPath(m.Part.NewData)); err == nil {
		task.ReadAhead(ctx, f)
		f.Close()
	}
}

// prove checks that the old cluster is not running on this node (I6). From then on, no process can write to
// the old data, so prove also checks that the planned revision is above all of its revisions (I5).
func (m *machine) prove(ctx context.Context) error {
	return m.Prove(ctx, func(old evidence.Source, err error) error {
		switch {
		case err == nil:
			return m.plan.Decision.checkCleared(old)
		case len(m.plan.Decision.Proof.Missing) > 0 || absent(err):
			return nil // it was also unreadable when the plan was made, which therefore uses the clock instead
		}
		return fmt.Errorf("read the old data directory once more: %w", err)
	})
}

// absent reports whether err means that the data is completely missing, and not only a part of it.
func absent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) && !errors.Is(err, datadir.ErrIncomplete)
}

// stopped checks again that no process uses the old data. It need not check the revision again, because a
// stopped etcd cannot write.
func (m *machine) stopped(ctx context.Context) error {
	if err := m.All().Each(ctx, noderun.Component.Stopped); err != nil {
		return err
	}
	d, err := datadir.Open(m.Part.OldData, datadir.Options{WALDir: m.Part.OldWAL})
	if err == nil {
		d.Close()
	} else if errors.Is(err, datadir.ErrInUse) {
		return m.InUse(err)
	}
	return nil // other errors do not matter: prove has already read the data
}

// serveAgain undoes the stop phase.
func (m *machine) serveAgain(ctx context.Context) error {
	r := noderun.Return{Leaderless: m.isLeftBehind}
	if m.runsEtcd() {
		r.Announce = m.informOthers
	}
	return m.ServeAgain(ctx, r)
}

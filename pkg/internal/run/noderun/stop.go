package noderun

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/evidence"
)

// Keep copies the manifests into the run. It returns ErrChanged if a component differs from the plan.
func (m *Machine) Keep(ctx context.Context) error { return m.All().Each(ctx, Component.Keep) }

// TakeOut disables all components, so that no API server serves the old data any longer. Then it checks that
// they are still as in the plan. It checks that last because other programs can change files in the
// kubelet's directory.
func (m *Machine) TakeOut(ctx context.Context) error {
	if err := m.All().Each(ctx, Component.Disable); err != nil {
		return err
	}
	return m.All().Each(ctx, Component.Unchanged)
}

// Halt stops all components and waits until they have stopped.
func (m *Machine) Halt(ctx context.Context) error { return m.All().Each(ctx, Component.Halt) }

// Prove checks that the old etcd is not running on this node (I6), so that no process can write to its
// data. Then it calls read with the known revisions of that data, or with the error if the data cannot be
// read.
func (m *Machine) Prove(ctx context.Context, read func(evidence.Source, error) error) error {
	if err := m.All().Each(ctx, Component.ProveStopped); err != nil {
		return err
	}
	source, err := evidence.FromDataDir(ctx, m.Part.OldData, m.Part.OldWAL)
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, datadir.ErrInUse):
		return m.InUse(err)
	}
	return read(source, err)
}

// InUse returns the error for old data that a process has open.
func (m *Machine) InUse(err error) error {
	return hint.InUse(fmt.Errorf("%w: %w", controlplane.ErrNotStopped, err), datadir.DBPath(m.Part.OldData))
}

// HaltAgain is the first step of a rollback to the old control plane: it stops all disabled
// components.
func (m *Machine) HaltAgain(ctx context.Context) error {
	if err := m.recreateManifests(); err != nil {
		return err
	}
	return m.All().Each(ctx, Component.HaltDisabled)
}

// recreateManifests restores manifests that were deleted during the run from the run's copies.
func (m *Machine) recreateManifests() error {
	for _, kept := range m.Run.State().Kept {
		parked := filepath.Join(m.Part.Parked, kept.Name)
		if IsThere(parked) || IsThere(filepath.Join(m.Part.Folder, kept.Name)) {
			continue
		}
		part := parked + ".part"                                  // renamed afterwards, so that the file is never incomplete
		err := errors.Join(m.Old.TakeOut(), m.FS.RemoveAll(part)) // without pods, TakeOut only creates the directory
		if err == nil {
			err = m.Run.Put(kept, part)
		}
		if err == nil {
			err = m.FS.Rename(part, parked)
		}
		if err != nil {
			return fmt.Errorf("restore %s: %w", kept.Name, err)
		}
	}
	return nil
}

// minRollbackTimeout is the minimum time to wait for the old control plane. The run may have failed because
// --serve-timeout was too short.
const minRollbackTimeout = 3 * time.Minute

// ServeAgain is the last step of a rollback. It enables the old control plane again and waits until all
// servers are ready that were ready when the plan was made. If etcd does not get a leader and leaderless
// reports that this is expected, ServeAgain enables the other pods and does not wait for them.
func (m *Machine) ServeAgain(ctx context.Context, leaderless func(context.Context) bool) error {
	m.Timeout = max(m.Timeout, minRollbackTimeout)
	leads, err := m.startOldEtcd(ctx, leaderless)
	if err != nil {
		return err
	}
	if !leads { // a rejoin needs the manifests of the other components in place
		if err := m.All().Each(ctx, Component.Enable); err != nil {
			return err
		}
		m.Part.RemoveParked()
		return nil
	}
	if err := m.Clients().Each(ctx, Component.Start); err != nil {
		return err
	}
	if m.Part.Served.API {
		if err := m.WaitReady(ctx); err != nil {
			return err
		}
	}
	m.Part.RemoveParked()
	return nil
}

// startOldEtcd starts the old etcd if it was ready when the plan was made. It reports whether etcd has a
// leader.
func (m *Machine) startOldEtcd(ctx context.Context, leaderless func(context.Context) bool) (bool, error) {
	if !m.Part.Runs(controlplane.Etcd) {
		return true, nil
	}
	if !m.Part.Served.Etcd { // it may be unable to start
		return false, nil
	}
	if err := m.OldEtcd().Start(ctx); err != nil {
		return false, err
	}
	err := m.WaitEtcd(ctx, m.Timeout, m.hasLeader)
	if err != nil && leaderless(ctx) {
		return false, nil
	}
	return err == nil, err
}

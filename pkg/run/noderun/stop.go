package noderun

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Keep copies the manifests into the run. It returns ErrChanged if a component differs from the plan.
func (m *Machine) Keep(ctx context.Context) error { return m.All().Each(ctx, Component.Keep) }

// A run begins to stop the control plane with the first of these steps that it has.
const (
	StepHalt      = "stage/halt"
	StepManifests = "stop/manifests"
)

// TakeOut is Disable for a control plane that may still run.
func (m *Machine) TakeOut(ctx context.Context) error {
	m.stranded = m.isStranded(ctx) // first, because the kubelet stops a disabled etcd immediately
	return m.Disable(ctx)
}

// Disable disables all components, so that no API server serves the old data any longer. Then it checks that
// they are still as in the plan. It checks that last because other programs can change files in the
// kubelet's directory.
func (m *Machine) Disable(ctx context.Context) error {
	if err := m.All().Each(ctx, Component.Disable); err != nil {
		return err
	}
	return m.All().Each(ctx, Component.Unchanged)
}

// Halt stops all components and waits until they have stopped. Only then does it start a stopped kubelet, which would
// otherwise start etcd with its old data, or with none.
func (m *Machine) Halt(ctx context.Context) error {
	if err := m.All().Each(ctx, Component.Halt); err != nil {
		return err
	}
	return m.startKubelet(ctx)
}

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

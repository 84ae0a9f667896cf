package noderun

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// checkRollback tries what a rollback needs on this node, unless the run has begun to stop the control plane. No flag
// skips it. A rebuild has no Part, because it stops no control plane.
func (m *Machine) checkRollback(ctx context.Context) error {
	state := m.Run.State()
	_, halting := state.Step(StepHalt)
	_, stopping := state.Step(StepManifests)
	if halting || stopping || m.Part == nil {
		return nil
	}

	if m.Part.Runs(nodesetup.APIServerComponent) {
		if err := m.api().Check(); err != nil {
			return err
		}
	}

	err := m.checkEtcdClient(ctx)
	if err == nil {
		err = m.All().Each(ctx, func(c Component, ctx context.Context) error { return checkReachable(ctx, c) })
	}
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w, and nothing was stopped, because a rollback would fail: %w", preflight.ErrPreflight, err)
}

// checkEtcdClient returns an error if a certificate or key for the connection to etcd cannot be read. Package preflight
// checks their contents.
func (m *Machine) checkEtcdClient(ctx context.Context) error {
	client, err := etcdclient.Dial(ctx, m.Etcd)
	if err == nil {
		client.Close()
	}
	if errors.As(err, new(*fs.PathError)) {
		return err
	}
	return nil
}

// reachTries is how often checkReachable asks, because a busy runtime may miss an answer.
const reachTries = 3

// checkReachable returns an error if the container runtime or systemd does not report the state of a component.
func checkReachable(ctx context.Context, c Component) error {
	for try := 1; ; try++ {
		err := c.Stopped(ctx)
		if err == nil || errors.Is(err, controlplane.ErrNotStopped) {
			return nil
		}
		if try == reachTries || !task.Wait(ctx, time.Second) {
			return err
		}
	}
}

// Return contains the parts of ServeAgain that depend on the kind of run.
type Return struct {
	// Announce is called before the old etcd can start. It may be nil.
	Announce func(context.Context)
	// Leaderless reports whether it is expected that the old etcd gets no leader.
	Leaderless func(context.Context) bool
}

// minRollbackTimeout is the minimum time to wait for the old control plane. The run may have failed because
// --serve-timeout was too short.
const minRollbackTimeout = 3 * time.Minute

// ServeAgain is the last step of a rollback. It enables all components of the old control plane before it waits for any of
// them, and even if it cannot stop them first. So the control plane returns by itself as soon as it can. Then it waits
// until the servers are ready that were ready when the plan was made. The units in Part.Stopped stay stopped.
func (m *Machine) ServeAgain(ctx context.Context, r Return) error {
	if err := m.stopKubelet(ctx); err != nil {
		return err
	}

	m.Serve = max(m.Serve, minRollbackTimeout)
	recreated := m.recreateManifests()
	halted := m.All().Each(ctx, Component.HaltDisabled) // only so that the kubelet starts them without a delay
	if err := ctx.Err(); err != nil {
		return err
	}

	if r.Announce != nil {
		r.Announce(ctx)
	}

	if err := errors.Join(recreated, m.enableOld(ctx)); err != nil {
		return errors.Join(err, halted)
	}
	if err := m.waitOld(ctx, r.Leaderless); err != nil {
		return fmt.Errorf("the old control plane is enabled again, but %w", errors.Join(err, halted))
	}
	m.Part.RemoveParked()
	return nil
}

// enableOld enables every component that it can. If etcd was ready when the plan was made, it also waits until etcd's
// process runs. Any other etcd may be unable to start.
func (m *Machine) enableOld(ctx context.Context) (err error) {
	for _, client := range m.Clients() {
		err = errors.Join(err, client.Enable(ctx))
	}
	if !m.Part.Runs(controlplane.Etcd) {
		return err
	}
	if m.Part.Stopped.Etcd {
		return errors.Join(err, m.leaveEtcdStopped(ctx))
	}
	if !m.Part.Served.Etcd {
		return errors.Join(err, m.OldEtcd().Enable(ctx))
	}
	if started := m.OldEtcd().Start(ctx); started != nil {
		return errors.Join(err, started, m.OldEtcd().Enable(ctx)) // Start can fail before it has enabled etcd
	}
	return err
}

// waitOld waits for the enabled components. It does not wait for etcd's clients if etcd is expected to have no leader.
func (m *Machine) waitOld(ctx context.Context, leaderless func(context.Context) bool) error {
	runsEtcd := m.Part.Runs(controlplane.Etcd)
	if m.Part.Stopped.Kubelet || runsEtcd && !m.Part.Served.Etcd {
		return nil
	}

	if runsEtcd && m.checkEtcdClient(ctx) == nil { // without certificates, only the API server shows that etcd serves
		err := m.WaitEtcd(ctx, m.Serve, m.hasLeader)
		if err != nil && ctx.Err() == nil && leaderless(ctx) {
			return nil
		}
		if err != nil {
			return err
		}
	}

	if err := m.resetAPIServer(ctx); err != nil {
		return err
	}
	if err := m.Clients().Each(ctx, Component.Start); err != nil {
		return err
	}
	if !m.Part.Served.API {
		return nil
	}
	return m.WaitReady(ctx)
}

// resetAPIServer ends the back-off of an API server that has crashed repeatedly while it had no etcd. The kubelet would
// wait up to five minutes before it starts it again.
func (m *Machine) resetAPIServer(ctx context.Context) error {
	if !m.Part.Runs(nodesetup.APIServerComponent) {
		return nil
	}
	server := m.list(m.Old, m.Part.manifest(nodesetup.APIServerComponent))[0]
	if crashing := server.Crashed(ctx) != nil; !crashing {
		return nil
	}
	err := server.Disable(ctx)
	if err == nil {
		err = server.Halt(ctx)
	}
	return errors.Join(err, server.Enable(ctx))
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

package noderun

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
)

// ErrEtcd is returned if etcd does not become ready as planned.
var ErrEtcd = errors.New("etcd is unhealthy")

// errEnabled is returned if a component could start too early.
var errEnabled = errors.New("a component was enabled again, although it must not start yet")

// Final marks an error so that WaitEtcd returns it immediately instead of trying again.
func Final(err error) error { return final{err} }

// IsFinal reports whether an error was marked by Final.
func IsFinal(err error) bool { return errors.As(err, new(final)) }

type final struct{ error }

func (f final) Unwrap() error { return f.error }

// Flag is a flag of etcd. If the manifest does not contain it, it is inserted after the flag After.
type Flag struct{ Name, Value, After string }

// Edit writes etcd's new manifest outside the kubelet's directory. It is the old manifest with the edits of
// the plan and these flags. All other bytes, the owner and the permissions stay the same.
func (m *Machine) Edit(flags ...Flag) error {
	if m.Part.replaces(controlplane.Etcd) { // the replacement already names the new directories
		return nil
	}

	file, err := m.OldEtcd().Manifest()
	if err != nil {
		return err
	}

	edited, err := file.Manifest.Apply(m.Part.Edits...)
	if err != nil {
		return err
	}
	for _, f := range flags {
		if edited, err = edited.SetEtcdFlag(f.Name, f.Value, f.After); err != nil {
			return err
		}
	}

	return m.New.Write(m.Part.Pod(controlplane.Etcd), edited.Bytes(), m.Old)
}

// Unedit undoes Edit.
func (m *Machine) Unedit(context.Context) error { return m.FS.RemoveAll(m.New.Parked) }

// ClientsOut checks that no API server can start before the commit point (I7). Another program, such as
// configuration management, may have enabled it again.
func (m *Machine) ClientsOut() error {
	for _, client := range m.Part.clients() {
		if in, err := m.list(m.Old, client)[0].Enabled(); err != nil {
			return err
		} else if in {
			return fmt.Errorf("%w: %s", errEnabled, client.Component)
		}
	}
	return nil
}

// StopEtcd disables and stops the new etcd.
func (m *Machine) StopEtcd(ctx context.Context) error {
	etcd := m.NewEtcd()
	if err := etcd.Disable(ctx); err != nil {
		return err
	}
	return etcd.Halt(ctx)
}

// SeeEtcd returns the command that shows etcd's log, for hints.
func (m *Machine) SeeEtcd() string {
	if name := m.Part.Service(); name != "" {
		return "check its log: journalctl -n 50 -u " + hint.Path(name)
	}
	return "check its log: " + nodesetup.ContainerLog(nodesetup.EtcdComponent)
}

// WaitEtcd calls ask until it succeeds. It gives up if the error is marked by Final, after timeout, or if this
// node's etcd keeps crashing.
func (m *Machine) WaitEtcd(ctx context.Context, timeout time.Duration, ask func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for {
		err := ask(limited)
		if err == nil || IsFinal(err) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}

		if m.Part.Runs(controlplane.Etcd) {
			// This also covers the new etcd, because its pod or systemd unit has the same name as the old one.
			if crash := m.OldEtcd().Crashed(limited); crash != nil {
				return fmt.Errorf("%w: %w", ErrEtcd, crash)
			}
		}

		if limited.Err() != nil {
			err = m.withLog(ctx, err, controlplane.Etcd)
			return hint.New(fmt.Errorf("%w after %s: %w", ErrEtcd, timeout, err), "%s; allow more time with --serve-timeout", m.SeeEtcd())
		}
		task.Wait(limited, 50*time.Millisecond)
	}
}

// hasLeader checks that the node's etcd has a leader, in whichever cluster.
func (m *Machine) hasLeader(ctx context.Context) error {
	client, _, err := m.DialEtcd(ctx)
	if err != nil {
		return err
	}
	defer client.Close()

	s := client.Members(ctx)[0]
	if s.Err != nil {
		return s.Err
	}
	if s.Leader == 0 {
		return fmt.Errorf("%w: %s sees no leader", ErrEtcd, s.Endpoint)
	}
	return nil
}

// apiServerLead is how long StartClients waits for the API server before it starts the other clients. They
// need the API server anyway, and would slow down its start.
const apiServerLead = 20 * time.Second

// StartClients starts the components that use etcd. From then on, clients of the cluster are served.
func (m *Machine) StartClients(ctx context.Context) error {
	clients := m.Part.clients()
	first := min(1, len(clients))
	rest := m.after(clients[first:]...)

	err := m.after(clients[:first]...).Each(ctx, Component.Start)
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, min(apiServerLead, m.Serve))
		defer cancel()
		_ = m.WaitReady(limited) // a later step reports that it is not ready
		return rest.Each(ctx, Component.Start)
	}

	for _, c := range rest { // enable them anyway, so that all start once the first one is repaired
		err = errors.Join(err, c.Enable(ctx))
	}
	return err
}

// Tidy removes the manifests that the run has edited or replaced: it has copies of them. It also enables a disabled kubelet.
func (m *Machine) Tidy(ctx context.Context) error {
	return errors.Join(m.Part.RemoveManifest(m.Run, m.FS), m.enableKubelet(ctx))
}

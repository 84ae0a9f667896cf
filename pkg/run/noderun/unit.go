package noderun

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// unit is a systemd unit of this node. It is enabled unless it is blocked from starting.
type unit struct {
	m     *Machine
	found Manifest
}

func (u unit) service() *service.Systemd {
	return &service.Systemd{Name: u.found.File, Root: u.m.host.Root, FS: u.m.FS}
}

func (u unit) Manifest() (staticpod.File, error) {
	if s, runs := service.NamedUnit(context.Background(), u.m.host, u.found.Component, u.found.File); runs {
		return staticpod.File{Name: s.Name, Path: s.Name, Manifest: s.Pod}, s.Err
	}
	return staticpod.File{}, changed(u.found.File)
}

// Keep copies nothing, because a run does not change units.
func (u unit) Keep(ctx context.Context) error { return u.Unchanged(ctx) }

func (u unit) Unchanged(context.Context) error {
	now, err := u.Manifest()
	if err == nil && argsDigest(now.Manifest) != u.found.SHA256 {
		err = changed(u.found.File)
	}
	return err
}

// argsDigest returns the digest of all arguments and settings that a unit passes to its program.
func argsDigest(pod *staticpod.Manifest) string {
	text, _ := json.Marshal(pod.Pod.Containers) // cannot fail: there are only strings and numbers
	return Digest(text)
}

func (u unit) Enabled() (bool, error) {
	blocked, err := u.service().Blocked()
	return !blocked, err
}

func (u unit) Disable(context.Context) error { return u.service().Block() }

func (u unit) Enable(ctx context.Context) error {
	if err := u.service().Unblock(); err != nil {
		return err
	}
	_ = u.service().Start(ctx) // the unit may have been unable to start before, too
	_, err := u.service().State(ctx)
	return err
}

func (u unit) Start(ctx context.Context) error {
	err := u.service().Unblock()
	if err == nil {
		err = u.service().Start(ctx)
	}
	if err != nil {
		return u.WithLog(ctx, fmt.Errorf("%s %w: %w", u.found.File, controlplane.ErrNotStarted, err))
	}
	return nil
}

func (u unit) WithLog(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return withLine(err, u.found.File, u.service().LogEnd(ctx))
}

func (u unit) Halt(ctx context.Context) error {
	if in, err := u.Enabled(); err != nil || in {
		return errors.Join(err, fmt.Errorf("%w: %s is not blocked from starting", controlplane.ErrRunning, u.found.File))
	}

	if err := u.keepContainersStopped(ctx); err != nil {
		return err
	}
	if err := u.service().Stop(ctx, u.m.Grace); err != nil {
		return err
	}
	return u.stopContainers(ctx)
}

func (u unit) HaltDisabled(ctx context.Context) error {
	enabled, err := u.Enabled()
	if err != nil {
		return err
	}
	if enabled {
		return nil
	}
	return u.Halt(ctx)
}

func (u unit) Stopped(ctx context.Context) error {
	now, err := u.service().State(ctx)
	if err == nil && !now.Ended() {
		err = hint.New(fmt.Errorf("%w: %s is %s", controlplane.ErrNotStopped, u.found.File, now.Active), "inspect it: systemctl status %s", hint.Path(u.found.File))
	}
	return err
}

// ProveStopped also returns an error if the unit is enabled: see Halt.
func (u unit) ProveStopped(ctx context.Context) error { return u.Halt(ctx) }

// maxRestarts is the number of restarts by systemd after which a unit counts as crashing.
const maxRestarts = 3

func (u unit) Crashed(ctx context.Context) error {
	now, err := u.service().State(ctx)
	crashes := now.Restarts >= maxRestarts || now.Active == "failed" || now.Unable
	if err != nil || !crashes {
		return nil //nolint:nilerr // the state is unknown
	}

	why := fmt.Sprintf("systemd has restarted %s %d times", u.found.File, now.Restarts)
	if now.Unable {
		why = "systemd cannot start " + u.found.File
	}
	return hint.New(u.WithLog(ctx, fmt.Errorf("%w: %s", controlplane.ErrCrashed, why)),
		"check its log: journalctl -n 50 -u %s", hint.Path(u.found.File))
}

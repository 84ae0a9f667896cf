package noderebuild

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// checkGone returns ErrAlive if the old cluster may still run in addition to the new one (I6): if one of its
// members answers, if an API server answers at the endpoint, or if the user does not assert that all of its
// machines are destroyed. A machine that does not answer can still run. A majority of destroyed machines is not
// enough, because any single one may be a cluster by itself by now: the others can have been removed since the
// snapshot, or it was restored alone.
func (p *Plan) checkGone(ctx context.Context, host kubeadm.Node, old []contents.Machine, destroyed []string) error {
	authority, err := p.certificate(host, "etcd/ca.crt")
	if err != nil {
		return err
	}
	probe := identity.Probe{Timeout: answerTimeout, CA: authority}
	if err := checkSilent(ctx, old, probe); err != nil {
		return err
	}
	if server := strings.TrimPrefix(p.Server(), "https://"); probe.Certificate(ctx, server) != nil {
		return hint.New(fmt.Errorf("%w: an API server answers at %s", ErrAlive, server),
			"check the old cluster: %s; then direct the endpoint to this machine, or give another one: --endpoint HOST:PORT", oldStatus())
	}
	return checkAsserted(old, destroyed)
}

// CheckDestroyed returns ErrAlive if a snapshot names a control-plane machine that is not among those that
// the user asserts to be destroyed.
func CheckDestroyed(ctx context.Context, f *snapshot.File, destroyed []string) error {
	old, err := contents.MachinesIn(ctx, f)
	if err != nil {
		return err
	}
	return checkAsserted(old, destroyed)
}

func checkAsserted(old []contents.Machine, destroyed []string) error {
	var left, all []string
	for _, word := range destroyed {
		all = append(all, hint.Path(word))
	}
	for _, m := range contents.MachinesLeft(old, destroyed) {
		left = append(left, hint.Path(m.Label()))
	}
	if len(left) == 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s may still run, or boot again", ErrAlive, strings.Join(left, ", ")),
		"if these machines are permanently gone, confirm it: --assert-destroyed %s", strings.Join(append(all, left...), ","))
}

// checkSilent returns ErrAlive if an etcd with a certificate of the old cluster answers on one of the machines.
func checkSilent(ctx context.Context, old []contents.Machine, probe identity.Probe) error {
	errs := task.Map(old, func(m contents.Machine) error {
		peer := probe.Running(ctx, m.Peers)
		if peer == "" {
			return nil
		}
		return hint.New(fmt.Errorf("%w: member %q answers at %s", ErrAlive, m.Label(), peer), "check the old cluster: %s", oldStatus())
	})

	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// answerTimeout is how long to wait for an answer of a server that should be gone.
const answerTimeout = 2 * time.Second

// oldStatus returns the command that checks the old cluster. It lacks the user's --ssh, which names the new machines.
func oldStatus() hint.Command {
	return hint.Func(func(t hint.Target) string { return hint.Plugin("status").Via(t.Connection).For(t) })
}

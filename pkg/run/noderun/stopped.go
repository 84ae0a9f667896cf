package noderun

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// Stopped records which systemd units were stopped when the run began. A rollback leaves them stopped, because the old etcd
// may have no data, and would then begin an empty cluster.
type Stopped struct {
	Etcd            bool `json:"etcd,omitempty"`
	Kubelet         bool `json:"kubelet,omitempty"`         // the run starts it when the old control plane is disabled
	KubeletDisabled bool `json:"kubeletDisabled,omitempty"` // the run also enables it, after the commit point
}

// noteStopped sets Stopped, unless the node serves.
func (p *Part) noteStopped(ctx context.Context, facts *node.Facts) {
	if name := p.Service(); name != "" && !p.Served.Etcd {
		unit, err := (&service.Systemd{Name: name}).State(ctx)
		p.Stopped.Etcd = err == nil && unit.Ended()
	}
	if facts.Kubelet.Err != nil && !preflight.ServesData(ctx, facts, kubeadm.Node{}) {
		p.NoteKubelet(ctx, facts)
	}
}

// NoteKubelet lets the run start the kubelet, if that is stopped. A rollback then waits for no server.
func (p *Part) NoteKubelet(ctx context.Context, facts *node.Facts) {
	p.Stopped.Kubelet, p.Stopped.KubeletDisabled = preflight.StoppedKubelet(ctx, facts)
	if p.Stopped.Kubelet {
		p.Served = Served{}
	}
}

// startKubelet starts a kubelet that was stopped. The control plane has to be disabled.
func (m *Machine) startKubelet(ctx context.Context) error {
	if !m.Part.Stopped.Kubelet || !controlplane.KubeletIsOff() {
		return nil
	}
	return m.Old.RestartKubelet(ctx)
}

// stopKubelet undoes startKubelet. It has to precede the return of the old manifests.
func (m *Machine) stopKubelet(ctx context.Context) error {
	if !m.Part.Stopped.Kubelet {
		return nil
	}
	if err := controlplane.KubeletUnit().Stop(ctx, m.Grace); err != nil {
		return fmt.Errorf("stop the kubelet, which was stopped before the run: %w", err)
	}
	return nil
}

// enableKubelet makes a kubelet that the run has started also start at boot.
func (m *Machine) enableKubelet(ctx context.Context) error {
	if !m.Part.Stopped.KubeletDisabled {
		return nil
	}
	return controlplane.KubeletUnit().Enable(ctx)
}

// leaveEtcdStopped unblocks the unit of the old etcd, and does not start it.
func (m *Machine) leaveEtcdStopped(ctx context.Context) error {
	etcd := unit{m, m.Part.manifest(controlplane.Etcd)}.service()
	if err := etcd.Unblock(); err != nil {
		return err
	}
	return etcd.Stop(ctx, m.Grace) // systemd reads the unit again, and so forgets the block
}

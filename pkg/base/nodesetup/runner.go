package nodesetup

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Runner is what runs one component on one host.
type Runner struct {
	kind RunnerKind
	name string
}

// NewRunner returns the runner of a kind. unit is the name of its systemd unit, or "" if it has none. If kind is ""
// or unknown, the runner is that unit or else a static pod.
func NewRunner(kind RunnerKind, unit string) Runner {
	if _, known := kinds[kind]; known {
		return Runner{kind, unit}
	}
	if unit != "" {
		return Runner{Unit, unit}
	}
	return Runner{StaticPod, ""}
}

// Name returns the name of the runner for messages and commands, such as etcd.service. It returns "" for a static pod.
func (r Runner) Name() string { return r.name }

// ByKubelet reports whether the host's kubelet starts the component, and restarts it if it ends or if its manifest
// changes.
func (r Runner) ByKubelet() bool { return kinds[r.kind].byKubelet }

// BySystemd reports whether a systemd unit starts the component.
func (r Runner) BySystemd() bool { return kinds[r.kind].bySystemd }

// ByController reports whether a controller of Kubernetes starts the component, and restarts it if it ends.
func (r Runner) ByController() bool { return kinds[r.kind].byController }

// HasManifest reports whether the component's flags and directories belong in a manifest on the host, which a run
// can edit. That manifest may be missing.
func (r Runner) HasManifest() bool { return kinds[r.kind].hasManifest }

// LikeKubeadm reports whether kubeadm's conventions apply: the member has the name of its node, and kubeadm
// manages its certificates.
func (r Runner) LikeKubeadm() bool { return kinds[r.kind].likeKubeadm }

// InPod reports whether etcdctl is in the component's pod. Otherwise, the user runs etcdctl on the host.
func (r Runner) InPod() bool { return kinds[r.kind].inPod }

// Command returns the shell command for an action, or "" if the runner has none.
func (r Runner) Command(a Action) string {
	format, has := kinds[r.kind].commands[a]
	if !has {
		return ""
	}
	return fmt.Sprintf(format, hint.Path(r.name))
}

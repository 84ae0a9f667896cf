package nodefix

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
)

// Risk is the consent that an action needs.
type Risk string

// The risks.
const (
	Restart     Risk = "restart"     // it starts, stops or restarts a program, which may be in its state on purpose
	Reconfigure Risk = "reconfigure" // it changes files or the membership
	Loss        Risk = "loss"        // etcd starts with older data than the node has
	Safeguards  Risk = "safeguards"  // an API server loses settings for audit or admission
)

// Effect is what an action does to its node. Without programs and changes, it is not known.
type Effect struct {
	Programs []Program `json:"programs,omitempty"` // that it starts, stops or restarts
	Changes  []string  `json:"changes,omitempty"`  // the paths of files, and the names of other things that it changes
	Loses    string    `json:"loses,omitempty"`    // the writes that etcd does not serve afterwards; absent if the node has no later ones
	Weakens  bool      `json:"weakens,omitempty"`  // the API server loses settings for audit or admission
}

// Program is a systemd unit or a component of the control plane.
type Program struct {
	Name  string `json:"name"`
	State string `json:"state"` // before the action: running, stopped, failed or crash-looping
}

// The states of a program.
const (
	running = "running"
	stopped = "stopped"
	failed  = "failed"
	looping = "crash-looping"
)

// Names in Effect.Changes.
const (
	memberList    = "etcd's member list"
	kubeadmConfig = "the ConfigMap kubeadm-config"
)

// IsKnown reports whether a plan has computed the effect.
func (e Effect) IsKnown() bool { return len(e.Programs)+len(e.Changes) > 0 }

// Interrupts returns the names of the programs that run, and that the action stops or restarts.
func (e Effect) Interrupts() (names []string) {
	for _, p := range e.Programs {
		if p.State == running {
			names = append(names, p.Name)
		}
	}
	return names
}

// StartsStopped reports whether the action starts a program that an administrator may have stopped.
func (e Effect) StartsStopped() bool {
	return slices.ContainsFunc(e.Programs, func(p Program) bool { return p.State == stopped || p.State == failed })
}

// Consents returns the risks of the effect. One that is not known may be a restart and a change.
func (e Effect) Consents() (risks []Risk) {
	if len(e.Programs) > 0 || !e.IsKnown() {
		risks = append(risks, Restart)
	}
	if len(e.Changes) > 0 || !e.IsKnown() {
		risks = append(risks, Reconfigure)
	}
	if e.Loses != "" {
		risks = append(risks, Loss)
	}
	if e.Weakens {
		risks = append(risks, Safeguards)
	}
	return risks
}

// changing returns the effect of an action that touches no program.
func changing(things ...string) Effect { return Effect{Changes: things} }

// with returns the effect with further changes.
func (e Effect) with(changes ...string) Effect {
	e.Changes = slices.Concat(changes, e.Changes)
	return e
}

// touching returns the effect of an action that starts, stops or restarts components.
func (n *Node) touching(components ...string) (e Effect) {
	for _, name := range components {
		state, _ := n.stateOf(name)
		if name == nodesetup.EtcdComponent && (n.Report.Health.Serves || n.Report.Data.InUse) {
			state = running
		}
		e.Programs = append(e.Programs, Program{Name: name, State: state})
	}
	return e
}

// kubelet returns the kubelet as a program.
func (n *Node) kubelet() Program {
	if n.Report.Kubelet.Running {
		return Program{Name: controlplane.KubeletUnit().Name, State: running}
	}
	return Program{Name: controlplane.KubeletUnit().Name, State: stopped}
}

package decision

// This file has the fixes that start, stop and restart programs.

// StartRuntime starts the container runtime, or restarts it if it does not answer.
type StartRuntime struct {
	WithoutKubelet bool // it first stops the kubelet, so that no pod starts
}

// Traits implements Action.
func (a StartRuntime) Traits() Traits {
	if !a.WithoutKubelet {
		return starting("start runtime", "", ThroughKubelet)
	}
	t := starting("start runtime", "without kubelet", StopsEtcd)
	t.Hurries = true
	return t
}

// StartKubelet starts the kubelet, also for the next boot.
type StartKubelet struct{}

// Traits implements Action.
func (StartKubelet) Traits() Traits { return starting("start kubelet", "", ThroughKubelet) }

// RestartKubelet restarts the kubelet, which ends the back-off of its pods.
type RestartKubelet struct{}

// Traits implements Action.
func (RestartKubelet) Traits() Traits { return hurrying("restart kubelet", "", ThroughKubelet) }

// StartEtcd starts etcd's unit, or restarts a kubelet that has not started its pod.
type StartEtcd struct{}

// Traits implements Action.
func (StartEtcd) Traits() Traits { return starting("start etcd", "", StartsEtcd) }

// StopEtcd stops an etcd that must not take part in the cluster. The later steps of all nodes rely on that.
type StopEtcd struct{}

// Traits implements Action.
func (StopEtcd) Traits() Traits { return Traits{Name: "stop etcd", By: OwnNode, Etcd: StopsEtcd} }

// Restart restarts etcd or another component of the control plane, in a pod or a unit.
type Restart struct{ Component string }

// Traits implements Action.
func (a Restart) Traits() Traits {
	return hurrying("restart", a.Component, ifEtcd(a.Component, RestartsEtcd))
}

// StartUnit starts a systemd unit that the control plane needs, other than etcd's.
type StartUnit struct{ Unit string }

// Traits implements Action.
func (a StartUnit) Traits() Traits { return starting("start unit", a.Unit, LeavesEtcd) }

// PullImage pulls the image of a component again, because its program is damaged.
type PullImage struct{ Component string }

// Traits implements Action.
func (a PullImage) Traits() Traits {
	return onNode("pull image", a.Component, ifEtcd(a.Component, RepairsEtcd))
}

// DisableSwap turns swap off, also for the next boot, and restarts the kubelet.
type DisableSwap struct{}

// Traits implements Action.
func (DisableSwap) Traits() Traits { return onNode("disable swap", "", ThroughKubelet) }

// SetHostname gives the machine the name in the kubelet's certificate, and restarts the kubelet.
type SetHostname struct{}

// Traits implements Action.
func (SetHostname) Traits() Traits { return onNode("set host name", "", ThroughKubelet) }

// EndLeftover ends an etcd outside its pod that has the data and does not answer, and restarts the kubelet.
type EndLeftover struct{}

// Traits implements Action.
func (EndLeftover) Traits() Traits { return onNode("end leftover", "", RestartsEtcd) }

// GiveData gives etcd's data to the user of its unit, and starts the unit.
type GiveData struct{}

// Traits implements Action.
func (GiveData) Traits() Traits { return onNode("give data", "", StartsEtcd) }

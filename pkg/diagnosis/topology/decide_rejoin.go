package topology

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// This file builds the steps of a rejoin. A node needs a manifest of etcd for it, and a kubelet that works if it has one.

// rejoin returns the advice that gives nodes the data of the other members.
func (c *ControlPlane) rejoin(nodes ...*Node) (a advice) {
	if len(nodes) == 0 {
		return a
	}

	a = c.publishPeerURL()
	for _, n := range nodes {
		if n.Report == nil {
			a.On(decision.Rejoin{}, n.Name)
			continue
		}
		a.Append(forNode(n.Name, n.Report.beforeRejoin()...))
		a.On(decision.Rejoin{StartsKubelet: n.Report.lacksKubelet() && !n.Report.whyNoPods().needsFix()}, n.Name)
	}
	return a
}

// beforeRejoin returns the steps that a rejoin by recover needs. The kubelet stays stopped, because it would start the old etcd.
func (r *Report) beforeRejoin() (steps []step) {
	if r.Etcd.Error != "" {
		steps = r.findManifest()
	}

	switch {
	case !r.lacksKubelet():
	case r.whyNoPods().needsFix():
		return append(steps, r.startKubelet()...)
	case r.Runtime.Error != "":
		return append(steps, startRuntimeAlone())
	}
	return steps
}

// giveUp is like rejoin for a person, whose command does not start the kubelet.
func (c *ControlPlane) giveUp(nodes ...*Node) advice {
	a := c.publishByHand()
	for _, n := range nodes {
		if n.Report != nil && n.Report.Etcd.Error != "" {
			a.Append(n.findManifest())
		}
		if n.Report != nil && n.Report.lacksKubelet() {
			a.Append(forNode(n.Name, n.Report.startKubeletByHand()...))
		}
		a.On(decision.GiveUp{}, n.Name)
	}
	return a
}

// lacksKubelet reports whether the node needs a kubelet, and that does not run.
func (r *Report) lacksKubelet() bool { return !r.Kubelet.Running && !r.Bare() }

// startRuntimeAlone returns the step that starts the container runtime for a restore or a rejoin, which starts the kubelet later.
// Otherwise etcd would start with its old data, or with none.
func startRuntimeAlone() step { return do(decision.StartRuntime{WithoutKubelet: true}) }

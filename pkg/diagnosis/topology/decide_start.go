package topology

import (
	"cmp"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// This file builds the steps that start and stop a member. A person only gets commands for that in a case that recover leaves
// to the user.

// start returns the advice that removes the cause for which each member has stopped, or shows it.
func start(stopped ...*Node) (a advice) {
	for _, n := range stopped {
		if !n.Excluded {
			a.Append(forNode(n.Name, n.Report.start()...))
		}
	}
	return a
}

// start returns the steps that remove the cause for which the node's member has stopped.
func (r *Report) start() []step {
	switch why := r.whyStopped(); why {
	case diskIsFull:
		return commands(largest(r.fullDisk()))
	case runtimeMasked, runtimeCrashing, runtimeStopped, runtimeSilent, kubeletMasked, swapIsOn, kubeletCrashing, kubeletStopped:
		return r.startWithKubelet()
	case manifestUnusable:
		return r.restoreManifest()
	case kubeletRetrying, aboutToStart:
		return nil
	case kubeletOverlook, notRunning:
		return []step{try(decision.StartEtcd{}, r.showLog(nodesetup.EtcdComponent))}
	default:
		if r.Etcd.Runner().ByController() { // the fix is in the StatefulSet, and not on a node
			return []step{r.showLog(nodesetup.EtcdComponent)}
		}
		return orElse(r.retryEtcd(why), r.etcdProgram().fix()...)
	}
}

// startWithKubelet returns the steps for a member whose kubelet does not work.
func (r *Report) startWithKubelet() []step {
	switch {
	case r.doubled(): // the kubelet would start either manifest
		return slices.Concat(r.restoreManifest(), r.startKubelet())
	case r.kubelet().IsUnknown() && r.Etcd.Error != "": // the kubelet may be running already
		return slices.Concat(r.startKubelet(), r.restoreManifest())
	}
	return r.startKubelet()
}

// startKubelet returns the steps after which the node's kubelet runs, and its container runtime.
func (r *Report) startKubelet() []step {
	switch why := r.whyNoPods(); {
	case why.needsFix():
		return orElse(r.retryKubelet(why), r.fixKubelet()...)
	case r.Runtime.Error != "":
		return []step{do(decision.StartRuntime{}), do(decision.StartKubelet{})}
	}
	return []step{do(decision.StartKubelet{})}
}

// startByHand is like start for a person.
func (r *Report) startByHand() []step {
	steps := r.start()
	switch why := r.whyStopped(); {
	case !slices.ContainsFunc(steps, step.IsFix):
		return steps
	case why == manifestUnusable, r.doubled():
		return r.findManifest()
	case r.Etcd.Runner().ByKubelet() && why == r.whyNoPods():
		return r.startKubeletByHand()
	case why.needsFix():
		return r.etcdProgram().fix()
	case r.Etcd.Runner().ByController():
		return []step{r.showLog(nodesetup.EtcdComponent)}
	}
	return commands(cmp.Or(r.Etcd.Runner().Command(nodesetup.StartNoWait), restartKubelet))
}

// startKubeletByHand is like startKubelet for a person.
func (r *Report) startKubeletByHand() []step {
	switch {
	case r.whyNoPods().needsFix():
		return r.fixKubelet()
	case r.Runtime.Error != "":
		return commands("systemctl restart "+r.runtimeUnit(), r.kubeletStart())
	}
	return commands(r.kubeletStart())
}

// willStart reports whether a stopped member starts without a fix by the user.
func (r *Report) willStart() bool {
	why := r.whyStopped()
	return !why.needsFix() && why != notRunning
}

// stopBefore returns advice that first stops some members. recover only does that if it can go on afterwards.
func stopBefore(members []*Node, then advice) (a advice) {
	for _, n := range members {
		if len(then.Steps) > 0 && then.Steps[0].IsFix() {
			a.On(decision.StopEtcd{}, n.Name)
			continue
		}
		a.Append(n.stopByHand())
	}
	a.Append(then)
	return a
}

// stopByHand returns the advice with which a person stops a member.
func (n *Node) stopByHand() advice {
	return taking(step{On: n.Name, Do: decision.Urgent{Command: n.Report.stopEtcd()}})
}

package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// startRefusing returns the advice for a quorum whose members do not start because the data of another member differs.
func (c *ControlPlane) startRefusing(stopped []*Node) (a advice, applies bool) {
	quorum := c.Verdict.Quorum
	refusing := reportingIn(c.keptIn(Stopped), inconsistent)
	beside := c.votersIn(NoLeader, Hanging, NoAnswer)
	untried := only(refusing, func(n *Node) bool { return !slices.ContainsFunc(beside, n.mayHaveMet) })
	kubeletOff := func(n *Node) bool { return n.Report.kubelet().IsAbsent() }
	starting := slices.DeleteFunc(slices.Clone(stopped), kubeletOff)
	off := only(slices.Concat(stopped, c.votersIn(Damaged)), kubeletOff)

	switch {
	case len(untried) > 0 && len(off)+len(beside) > 0 && len(beside)+len(untried)+len(starting) >= quorum:
		return retryRefusing(untried, off), true
	case len(refusing) >= quorum && len(beside) > 0:
		a = stopBefore(beside, restartRefusing(refusing))
		a.Sayf("the data of %s differs from the data of %s, and they do not start while it runs: stop that one first, and the quorum comes back", list(refusing), list(beside))

		return a, true
	}
	return a, false
}

// retryRefusing returns the advice to start members again. They ended because another member had different data, and that
// member no longer runs. It may be one of the nodes in off.
func retryRefusing(untried, off []*Node) (a advice) {
	text := list(untried) + " did not start because the data of another member differs, and may start now"
	if len(off) > 0 {
		text += ": leave " + list(off) + " off until the quorum is back"
	}

	waiting := reportingIn(untried, func(r *Report) bool { return !r.beginning() })
	if len(waiting) == 0 {
		a = taking(do(decision.Wait{}))
	} else {
		a = restartRefusing(waiting)
	}
	a.Say(text)
	return a
}

// restartRefusing returns the advice that starts members again. Their kubelets would only do that after five minutes.
func restartRefusing(members []*Node) (a advice) {
	for _, n := range members {
		a.Append(forNode(n.Name, try(decision.RestartKubelet{}, n.Report.showLog(nodesetup.EtcdComponent))))
	}
	a.Add(lookAgain())
	return a
}

// mayHaveMet reports whether the other member was already running when this node's etcd ended. It returns true if a time is
// unknown. It compares ages, because the clocks of the nodes may differ.
func (n *Node) mayHaveMet(running *Node) bool {
	if running.Report == nil {
		return true
	}
	own, _ := n.Report.container(nodesetup.EtcdComponent).Get()
	other, _ := running.Report.container(nodesetup.EtcdComponent).Get()
	if own.Finished == nil || other.Started == nil {
		return true
	}
	return n.Report.Time.Sub(*own.Finished) <= running.Report.Time.Sub(*other.Started)
}

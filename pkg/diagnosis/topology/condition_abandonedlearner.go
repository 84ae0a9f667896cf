package topology

import "time"

// joinTime is longer than the time from the start of etcd to its vote during kubeadm join. After it, kubeadm join is
// not assumed to be running.
const joinTime = 5 * time.Minute

// abandonedLearners returns the learners that will not be promoted any more, for example after an interrupted
// kubeadm join. etcd allows only one learner, so no other node can join before it is removed or
// promoted.
func (c *ControlPlane) abandonedLearners() []*Node {
	return c.where(func(n *Node) bool {
		isLearner := n.Member != nil && n.Member.Learner
		return isLearner && !n.Excluded && !c.inRun(n) && (n.Report == nil || !n.Report.mayBeJoining())
	})
}

// mayBeJoining reports whether etcd's container is new, or whether that is not known.
func (r *Report) mayBeJoining() bool {
	etcd := r.container("etcd")
	k, known := etcd.Get()
	return etcd.IsUnknown() || known && r.startedWithin(k.Started, joinTime)
}

// clearLearners returns the advice after which another node can join.
func (c *ControlPlane) clearLearners() (a advice) {
	for _, n := range c.abandonedLearners() {
		a.Sayf("%s is a learner that was never promoted, and no other node can join before that is fixed.", n.Name)
		a.Append(c.clearLearner(n))
	}
	return a
}

func (c *ControlPlane) clearLearner(n *Node) (a advice) {
	if c.hidden(n) {
		return c.findOut([]*Node{n})
	}
	if n.Report != nil && n.Report.Etcd.Error == "" {
		a = c.rejoin(n)
		a.Say("Add it again with rejoin.")
		return a
	}

	a.OnlyIf("unless "+n.Name+" is just joining", removeMembers(n))
	if c.onOwnHost(n) {
		a.Say("Remove it.")
	} else {
		a.Say("Remove it, then join it with kubeadm.")
	}
	return a
}

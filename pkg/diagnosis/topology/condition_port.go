package topology

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// portSteps returns the steps for a member whose port another etcd has.
func portSteps() []step {
	return append(fixThen("ss -ltnp | grep -e etcd -e docker", "stop and disable the other etcd, or move it to other ports"), lookAgain())
}

// portTaken applies if a member cannot listen, because another etcd has its port. Other data would not change that.
func (c *ControlPlane) portTaken() *decision.Decision {
	nodes := c.reporting(func(r *Report) bool { return r.PortHolder != "" })
	if len(nodes) == 0 {
		return nil
	}

	n := nodes[0]
	a := forNode(n.Name, portSteps()...)
	a.Sayf("etcd on %s cannot listen on its port: %s. %s", n.Name, n.Report.PortHolder, c.unlessDamaged(noRestoreHelps))
	return a.In(c.downOrDegraded())
}

// portTaken returns the advice for a node on which another etcd has the member's port.
func (j nodeJudge) portTaken() (Advice, bool) {
	if j.PortHolder == "" {
		return Advice{}, false
	}
	return advise(StateDown, "etcd cannot listen on its port: "+j.PortHolder+".", portSteps()...)
}

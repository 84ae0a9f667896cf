package topology

import "fmt"

// portSteps returns the steps for a member whose port another etcd has. node is "" on that node itself.
func portSteps(node string) []Step {
	return []Step{
		{Do: DoOn, Node: node, Arg: "ss -ltnp | grep -e etcd -e docker"},
		{Do: DoNote, Arg: "stop and disable the other etcd, or move it to other ports, then"},
		{Do: DoStatus},
	}
}

// portTaken is the verdict if a member cannot listen, because another etcd has its port. Other data would not change that.
func (c *ControlPlane) portTaken() bool {
	for _, n := range c.reporting(func(r *Report) bool { return r.PortHolder != "" }) {
		if n.Excluded {
			continue
		}
		v := &c.Verdict
		v.State = StateDown
		if c.quorate() {
			v.State = StateDegraded
		}
		v.Message = fmt.Sprintf("etcd on %s cannot listen on its port: %s. A restore does not help.", n.Name, n.Report.PortHolder)
		v.Steps = portSteps(n.Name)
		return true
	}
	return false
}

// portTaken returns the advice for a node on which another etcd has the member's port.
func (j nodeJudge) portTaken() (Advice, bool) {
	if j.PortHolder == "" {
		return Advice{}, false
	}
	return advise(StateDown, "etcd cannot listen on its port: "+j.PortHolder+".", portSteps("")...)
}

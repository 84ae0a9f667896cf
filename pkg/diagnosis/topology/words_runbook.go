package topology

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// Runbook returns the page of the manual for a control plane that needs the user, or "" if no page adds to the steps.
func (c *ControlPlane) Runbook() string {
	name := c.runbookName()
	if name == "" {
		return ""
	}
	return "docs/runbooks/" + name + ".md"
}

func (c *ControlPlane) runbookName() string {
	some := func(matches func(*Report) bool) bool { return len(c.reporting(matches)) > 0 }
	replacesData := c.decided.Has(decision.Is[decision.Plan], decision.Is[decision.LeaveOut], decision.Is[decision.Rejoin], decision.Is[decision.GiveUp])
	v := c.Verdict
	switch {
	case c.full() != nil:
		return "nospace"
	case c.inPods():
		return "statefulset"
	case some((*Report).hasWrongAddress):
		return ""
	case some(func(r *Report) bool { return r.lostAddress() != "" }):
		return "address-changed"
	case some((*Report).distrusted):
		return "certificates"
	case c.decided.Has(decision.Is[decision.Manual]) && !replacesData:
		return ""
	case some((*Report).cleared) && !some(func(r *Report) bool { return !r.cleared() }):
		return "control-plane-lost"
	case v.Voters > 1 && !c.quorate():
		return "quorum-lost"
	case v.Voters > 1 && v.Serving < v.Voters:
		return "one-member"
	}
	return ""
}

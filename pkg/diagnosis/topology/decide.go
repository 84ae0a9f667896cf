package topology

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// advice is a part of a decision.
type advice = decision.Advice

// Decision returns the result of the diagnosis, from which the verdict was made.
func (c *ControlPlane) Decision() decision.Decision { return c.decided }

// decide returns the decision of the first condition that applies, after the steps that have to precede any other.
func (c *ControlPlane) decide() decision.Decision {
	d := c.firstCondition()
	d.Say(c.lossSentences()...)

	d = c.clearTheWay(d)
	d = c.repairFiles(d)
	d = c.unforceFirst(d)

	d = c.beginWithNetwork(d)
	d = c.beginWithServers(d)
	if !d.ComparesMembers || c.Salvage() == nil { // otherwise other members have lost the quorum
		d = c.withSlowness(d)
	}
	return d
}

// firstCondition returns the decision of the first condition in the catalogue that applies. The last one always does.
func (c *ControlPlane) firstCondition() decision.Decision {
	for _, k := range catalogue() {
		if k.all == nil {
			continue
		}
		if found := k.all(c); found != nil {
			return *found
		}
	}
	return decision.Decision{State: StateUnknown}
}

// downOrDegraded returns the state of a control plane in which something is broken.
func (c *ControlPlane) downOrDegraded() string {
	if c.quorate() {
		return StateDegraded
	}
	return StateDown
}

package topology

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// advice is a part of a decision.
type advice = decision.Advice

// Decision returns the result of the diagnosis, from which the verdict was made.
func (c *ControlPlane) Decision() decision.Decision { return c.decided }

// decide returns the decision of the first condition that applies, with the actions that have to come first.
func (c *ControlPlane) decide() decision.Decision {
	var d decision.Decision
	for _, k := range catalogue() {
		if k.all == nil {
			continue
		}
		if found := k.all(c); found != nil {
			d = *found
			break
		}
	}
	d.Say(c.lossSentences()...)

	d = c.clearTheWay(d)
	d = c.repairFiles(d)
	d = c.unforceFirst(d)
	d = c.spareUnknownLayouts(d)
	d = c.preparePlan(d)

	d = c.beginWithNetwork(d)
	d = c.beginWithServers(d)
	if !d.ComparesMembers || c.Salvage() == nil { // otherwise other members have lost the quorum
		d = c.withSlowness(d)
	}
	return d
}

// wait returns the advice to do nothing but look again.
func wait(look decision.Kind) advice {
	return advice{Goal: decision.ToWait, Actions: []decision.Action{{Kind: look}}}
}

// byHand returns the advice to take steps that the report of a node has provided. Their commands are for this node.
func byHand(node string, steps ...Step) (a advice) {
	for _, s := range steps {
		if s.Do == DoOn && s.Node == "" {
			s.Node = node
		}
		a.Add(decision.Kind(s.Do), s.Node, s.Arg)
	}
	return a
}

// showLogs returns the advice to read the logs of etcd on these nodes.
func showLogs(nodes ...*Node) (a advice) {
	for _, n := range nodes {
		a.Add(decision.ShowLog, n.Name, "etcd")
	}
	return a
}

// downOrDegraded returns the state of a control plane in which something is broken.
func (c *ControlPlane) downOrDegraded() string {
	if c.quorate() {
		return StateDegraded
	}
	return StateDown
}

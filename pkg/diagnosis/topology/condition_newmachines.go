package topology

import (
	"cmp"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// isNew reports whether a machine was reinstalled or reset, and has no data of etcd.
func (n *Node) isNew() bool {
	if !n.wiped() {
		return false
	}
	if n.Report == nil {
		return true
	}
	return n.Report.barren() && len(n.Report.Data.Others) == 0
}

// newMachines returns the nodes for which isNew is true.
func (c *ControlPlane) newMachines() []*Node {
	return c.where((*Node).isNew)
}

// allNew reports whether no known machine has a control plane.
func (c *ControlPlane) allNew() bool { return len(c.Nodes) > 0 && len(c.newMachines()) == len(c.Nodes) }

// onlyNewMachines returns the decision if all machines that have answered are new. They know nothing about the cluster, which
// may still run on other machines.
func (c *ControlPlane) onlyNewMachines() *decision.Decision {
	var a advice
	fresh := c.newMachines()
	a.Sayf("%s %s no control plane, and no other node answered.", list(fresh), english.PluralWord(len(fresh), "has", "have"))
	a.Say("The cluster may still run on other machines: add them with --ssh.")
	if c.Kubernetes == nil && c.allNew() {
		a.Add(onlyIf("if all control-plane machines are lost", do(decision.Rebuild{})))
		a.Say("If all control-plane machines are lost, rebuild the control plane from an archive or a snapshot.")
		return a.In(StateUnknown)
	}

	var unasked []string
	var silent []*Node
	for i := range c.Nodes {
		switch n := &c.Nodes[i]; n.State {
		case NotAsked:
			unasked = append(unasked, cmp.Or(c.addressOf(n.Name), n.Name))
		case Unreached, NoReport:
			silent = append(silent, n)
		}
	}
	a.Append(c.findOut(silent))
	a.Then(decision.Ask{Hosts: unasked})
	return a.In(StateUnknown)
}

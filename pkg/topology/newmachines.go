package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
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
func (c *ControlPlane) newMachines() (nodes []*Node) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.isNew() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// allNew reports whether no known machine has a control plane.
func (c *ControlPlane) allNew() bool { return len(c.Nodes) > 0 && len(c.newMachines()) == len(c.Nodes) }

// onlyNewMachines is the verdict if all machines that have answered are new. They know nothing about the cluster, which
// may still run on other machines.
func (c *ControlPlane) onlyNewMachines() {
	v := &c.Verdict
	fresh := names(c.newMachines())
	v.State = StateUnknown
	v.Message = fmt.Sprintf("%s %s no control plane, and no other node answered."+
		" The cluster may still run on other machines: add them with --ssh.",
		english.List(fresh), plural(len(fresh), "has", "have"))
	if c.Kubernetes == nil && c.allNew() {
		v.Message += " If all control-plane machines are lost, rebuild the control plane from an archive or a snapshot."
		c.step(DoNote, "", "if all control-plane machines are lost")
		c.step(DoRebuild, "", "")
		return
	}
	var unasked []string
	for _, n := range c.Nodes {
		switch {
		case n.State == NotAsked:
			unasked = append(unasked, cmp.Or(c.addressOf(n.Name), n.Name))
		case slices.Contains([]State{Unreached, NoReport}, n.State):
			c.step(DoLogin, n.Name, "")
		}
	}
	c.step(DoAsk, "", strings.Join(unasked, " "))
}

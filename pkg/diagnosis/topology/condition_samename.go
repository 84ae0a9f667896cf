package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// nameInUse applies if a node that has to join has the name of a member on another node. A rejoin would refuse it.
func (c *ControlPlane) nameInUse() *decision.Decision {
	if !c.quorate() || c.inPods() {
		return nil
	}

	mustJoin := func(n *Node) bool {
		lacksData := slices.Contains([]State{NoData, Damaged, Foreign}, n.State)
		return !n.Excluded && (lacksData || n.State == Stopped && n.Member == nil)
	}
	for _, n := range c.where(mustJoin) {
		owner := c.namesake(n)
		if owner == nil {
			continue
		}

		etcd := n.Report.etcdProgram()
		fix := "give this etcd its own name in --name (ETCD_NAME) and in --initial-cluster"
		name := n.Name
		if name == owner.Name { // that would send the user to the other node
			name = n.Host
		}
		a := forNode(name, fixThen(etcd.show(), fix)...)
		a.Add(lookAgain())
		a.Sayf("etcd on %s has the same name as the member at %s: %s. Correct --name (ETCD_NAME) in %s.",
			n.Report.Hostname, address(owner.Member), owner.Member.Name, etcd.settings())
		a.Say(c.healthyClause() + ".")
		return a.In(StateDegraded)
	}
	return nil
}

// namesake returns another node whose member has the name in the flags of n, or nil. A member on no known machine does not count,
// because it may be n at its old address. Several members may have etcd's default name.
func (c *ControlPlane) namesake(n *Node) *Node {
	if n.Report.Etcd.Name == "default" || len(n.Report.Etcd.PeerURLs) == 0 {
		return nil
	}
	for _, other := range c.where((*Node).Voter) {
		exists := other.Report != nil || c.servesElsewhere(other)
		if other != n && exists && byName(n, *other.Member) && !byURL(n, *other.Member) {
			return other
		}
	}
	return nil
}

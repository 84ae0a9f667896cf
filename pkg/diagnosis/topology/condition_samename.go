package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// nameInUse applies if a node that has to join has the name of a member that serves at another address. A rejoin would refuse it.
func (c *ControlPlane) nameInUse() *decision.Decision {
	if !c.quorate() || c.inPods() {
		return nil
	}

	mustJoin := func(n *Node) bool {
		lacksData := slices.Contains([]State{NoData, Damaged, Foreign}, n.State)
		return !n.Excluded && (lacksData || n.State == Stopped && n.Member == nil)
	}
	for _, n := range c.where(mustJoin) {
		owner := c.servingNamesake(n)
		if owner == nil {
			continue
		}

		etcd := n.Report.etcdProgram()
		fix := "give this etcd its own name in --name (ETCD_NAME) and in --initial-cluster"
		name := n.Name
		if name == owner.Name { // that would send the user to the healthy node
			name = n.Host
		}
		a := byHand(name, fixThen(etcd.show(), fix)...)
		a.Then(decision.Status)
		a.Sayf("etcd on %s has the same name as the healthy member at %s: %s. Correct --name (ETCD_NAME) in %s.",
			n.Report.Hostname, address(owner.Member), owner.Member.Name, etcd.settings())
		a.Say(c.healthyClause() + ".")
		return a.In(StateDegraded)
	}
	return nil
}

// servingNamesake returns the node whose member serves under the name in the flags of n, at another peer URL, or nil. Several
// members may have etcd's default name.
func (c *ControlPlane) servingNamesake(n *Node) *Node {
	if n.Report.Etcd.Name == "default" || len(n.Report.Etcd.PeerURLs) == 0 {
		return nil
	}
	serving := slices.Concat(c.votersIn(Serving), c.servingElsewhere())
	at := slices.IndexFunc(serving, func(other *Node) bool { return byName(n, *other.Member) && !byURL(n, *other.Member) })
	if at < 0 {
		return nil
	}
	return serving[at]
}

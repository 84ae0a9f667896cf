package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// isOnlyMember reports whether a machine has the data of the cluster's only member. If its peer URL differs from the listed
// one, its address has changed, as on kind after a restart of Docker. No other member can be meant by either URL.
func (c *ControlPlane) isOnlyMember(n *Node) bool {
	isOther := func(o Node) bool { return o.Member != nil && o.Member != n.Member }
	ownData := n.Report.solitary() && n.Report.Data.MemberID == n.Member.ID
	return ownData && !c.inPods() && !slices.ContainsFunc(c.Nodes, isOther)
}

// newAddress returns the finding about the peer URL of the only member, with its repair. The finding does not block a
// restore, which takes the URL from the manifest.
func (c *ControlPlane) newAddress(n *Node, f Finding) Finding {
	f.Blocks = false
	f.Resolve = "no other member can join until the member list and etcd's certificates have the new address"
	if n.Report.hasWrongAddress() {
		f.Resolve = "the machine does not have the first address: correct etcd's flags"
	}
	if n.State != Serving {
		return f
	}

	var a advice
	for _, k := range n.Report.Certificates { // first, because the finding ends with the update of the member
		if k.LacksHost != "" {
			a.Append(n.recreate(k))
		}
	}
	publish := step{On: n.Name, Do: decision.PublishAddress{}}
	if !c.storesNames() {
		publish.Afterwards = "etcd 3.5.1 to 3.5.19 keeps the old URL in its database until a restore, so status may still show it"
	}
	f.steps = append(a.Steps, publish)
	return f
}

// hasWrongAddress reports whether etcd cannot listen on an address that its member never had. The flags are then the cause,
// and not a change of the machine.
func (r *Report) hasWrongAddress() bool {
	address := r.lostAddress()
	at := slices.IndexFunc(r.Data.Members, func(m Member) bool { return m.ID == r.Data.MemberID })
	if address == "" || at < 0 || onLoopback(r.Data.Members[at].PeerURLs) {
		return false
	}
	return !slices.ContainsFunc(r.Data.Members[at].PeerURLs, func(url string) bool { return notation.HostOf(url) == address })
}

// addressSteps returns the advice for an address that the machine does not have.
func (r *Report) addressSteps() []step {
	fix := "give the machine its old address, or follow `" + hint.Help("address-changed").String() + "`"
	switch file := r.Repairs.OldAddressIn; {
	case r.hasWrongAddress():
		fix = "replace " + r.lostAddress() + " in " + r.etcdProgram().settings() + " with the machine's address"
	case file != "":
		fix = "bring up the interface in " + file + ", or remove the old address there if it is gone permanently"
	}
	return fixThen("ip -brief address", fix)
}

// addressChanged applies if members cannot listen. Other data would not change that.
func (c *ControlPlane) addressChanged() *decision.Decision {
	nodes := c.reporting(func(r *Report) bool { return r.lostAddress() != "" || r.hasMoved() })
	if len(nodes) == 0 || c.inPods() {
		return nil
	}

	var a advice
	for _, n := range nodes {
		if n.Report.hasMoved() && len(c.Nodes) == 1 {
			const afterwards = "set the new address in a load balancer, and in the kubeconfigs of workers and other machines"
			a.Add(step{On: n.Name, Do: decision.ChangeAddress{Address: n.Report.Repairs.NewAddress}, Afterwards: afterwards})
			continue
		}
		a.AppendNew(forNode(n.Name, n.Report.addressSteps()...))
	}
	a.Add(lookAgain())
	a.Say(onEach(nodes, (*Report).addressClause)...)
	if a.Has(decision.Is[decision.ChangeAddress]) {
		a.Say("If an interface is only down, bring the old address back instead.")
	}
	a.Say("A restore alone does not help.")
	return a.In(c.downOrDegraded())
}

// addressChanged returns the advice for a node whose etcd cannot listen.
func (j nodeJudge) addressChanged() (Advice, bool) {
	switch {
	case j.hasMoved():
		return advise(j.state(), j.addressClause()+".", byRecover()...)
	case j.lostAddress() == "":
		return Advice{}, false
	}
	return advise(StateDown, j.addressClause()+".", append(j.addressSteps(), lookAgain())...)
}

// hasMoved reports whether the machine of a cluster's only member has another address than that member, and etcd can start there.
func (r *Report) hasMoved() bool {
	if r.Repairs.NewAddress == "" || !r.solitary() || r.CheckStart() != nil {
		return false
	}
	listed := r.Data.Members[0].PeerURLs
	return onLoopback(listed) || slices.Equal(listed, r.Etcd.PeerURLs)
}

func (r *Report) addressClause() string {
	if r.hasMoved() {
		return "the machine has the address " + r.Repairs.NewAddress + " instead of " + notation.HostOf(r.Etcd.PeerURLs[0]) + ", which is in its manifests and certificates"
	}
	text := "etcd cannot listen on " + r.lostAddress() + ", because the machine does not have that address"
	if file := r.Repairs.OldAddressIn; file != "" {
		text += ", although " + file + " configures it"
	}
	return text
}

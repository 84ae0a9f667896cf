package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// kubeadm's names for the certificates of etcd.
const (
	PeerCertificate   = "etcd-peer"
	ServerCertificate = "etcd-server"
)

// wrongPeerCertificates applies if members have no leader or wait for their data, and the other members cannot accept their
// certificates.
func (c *ControlPlane) wrongPeerCertificates() *decision.Decision {
	if c.Verdict.Voters < 2 || c.inPods() {
		return nil
	}

	var a advice
	var hosts []string
	for _, n := range append(c.votersIn(NoLeader, Hanging, NoAnswer), c.mayJoin()...) {
		wrong := slices.DeleteFunc(slices.Clone(n.Report.Certificates), func(k Certificate) bool { return k.LacksHost == "" })
		at := slices.IndexFunc(wrong, func(k Certificate) bool { return k.Name == PeerCertificate })
		if at < 0 || n.Excluded {
			continue
		}

		hosts = append(hosts, n.Name+" ("+wrong[at].LacksHost+")")
		for _, k := range wrong {
			a.Append(n.recreate(k))
		}
	}
	if len(hosts) == 0 {
		return nil
	}

	a.Add(lookAgain())
	a.Sayf("etcd's peer certificate is not valid for the address of %s, so the members cannot connect.", notation.List(hosts))
	if len(c.mayJoin()) > 0 {
		a.Say("Create new peer certificates first, because a rejoin or a restore needs them, too.")
	} else {
		a.Say("It may be a copy from another node. Create new peer certificates.", c.unlessDamaged(noRestoreHelps))
	}
	return a.In(c.downOrDegraded())
}

// mayJoin returns the members without data that may connect to the others. It returns none while a member that does not run may
// have writes, because their votes could elect a leader without these writes.
func (c *ControlPlane) mayJoin() []*Node {
	mayHaveWrites := func(n Node) bool { return n.Voter() && !n.destroyed && !n.State.up() && n.State != NoData }
	if !c.quorate() && slices.ContainsFunc(c.Nodes, mayHaveWrites) {
		return nil
	}
	return only(c.keptIn(NoData), (*Node).hasFlagsOfMember)
}

// recreate returns the advice that replaces a certificate of etcd by one for its address.
func (n *Node) recreate(k Certificate) (a advice) {
	switch {
	case n.Report.canSign(k):
		a.On(decision.CreateCertificate{Name: k.Name}, n.Name)
	case n.Report.foreign(k):
		a.Add(task(fmt.Sprintf("create %s for %s, with the tool that created it, then", k.File, k.LacksHost)))
	default:
		a.Add(task(fmt.Sprintf("give %s kubeadm and the key of etcd's CA, so that recover can create %s for %s, then", n.Name, k.File, k.LacksHost)))
	}
	return a
}

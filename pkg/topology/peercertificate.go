package topology

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/node"
)

// lackedHost returns the host of the peer URL, if c is etcd's peer certificate and is not valid for it. Otherwise it returns "".
func lackedHost(c node.Certificate, peerURLs []string) string {
	if c.Name != "etcd-peer" || c.Certificate == nil || len(peerURLs) != 1 || !strings.HasPrefix(peerURLs[0], "https://") {
		return ""
	}
	if host := hostOf(peerURLs[0]); c.Certificate.Covers(host) != nil {
		return host
	}
	return ""
}

// wrongPeerCertificates is the verdict if running members have no leader, and the other members cannot accept their certificates.
func (c *ControlPlane) wrongPeerCertificates() bool {
	if c.Verdict.Voters < 2 || c.inPods() {
		return false
	}
	var hosts []string
	for _, n := range c.votersIn(NoLeader, Hanging, NoAnswer) {
		at := slices.IndexFunc(n.Report.Certificates, func(k Certificate) bool { return k.LacksHost != "" })
		if at >= 0 && !n.Excluded {
			k := n.Report.Certificates[at]
			hosts = append(hosts, n.Name+" ("+k.LacksHost+")")
			c.stepsOn(n, k.recreation())
		}
	}
	if len(hosts) == 0 {
		return false
	}
	c.step(DoStatus, "", "")
	v := &c.Verdict
	v.State = StateDown
	if c.quorate() {
		v.State = StateDegraded
	}
	v.Message = "etcd's peer certificate is not valid for the address of " + english.List(hosts) + ", so the members cannot connect. " +
		"It may be a copy from another node. Create new ones; a restore does not help."
	return true
}

// recreation returns the steps that replace the certificates of etcd. "kubeadm certs renew" would keep their addresses.
func (c Certificate) recreation() []Step {
	if c.foreign() {
		return []Step{{Do: DoNote, Arg: fmt.Sprintf("create %s for %s, with the tool that created it, then", c.File, c.LacksHost)}}
	}
	return commands(
		"cd "+hint.Path(path.Dir(c.File))+" && ls ca.key && mv peer.crt peer.key server.crt server.key $(mktemp -d /root/etcd-certificates-XXXXXX)",
		"kubeadm init phase certs etcd-peer "+kubeadm.SameVersion,
		"kubeadm init phase certs etcd-server "+kubeadm.SameVersion,
	)
}

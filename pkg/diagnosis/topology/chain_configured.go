package topology

import (
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// findConfiguredURLs adds a finding if the API servers work, but kubeadm-config has only wrong URLs for etcd. An upgrade uses
// them, unless it gets a patch. A repair by hand leaves this state, and so does an interrupted repair.
func (c *ControlPlane) findConfiguredURLs() {
	k := c.Kubernetes
	used := c.commonBackend()
	if k == nil || k.Unproven || len(k.EtcdServers) == 0 || used == nil {
		return
	}
	if slices.ContainsFunc(k.EtcdServers, func(url string) bool { return c.mayReachMember(used, url) }) {
		return
	}

	flag := decision.SetFlag{Component: nodesetup.APIServerComponent, Name: used.flag(), Value: strings.Join(used.urls(), ",")}
	c.add(Finding{
		Kind:    staleURL,
		Message: "for the next upgrade, kubeadm-config has --etcd-servers " + notation.List(k.EtcdServers) + ", but no member listens there",
		steps:   forNode(c.apiServers()[0].Name, do(flag)).Steps,
	})
}

// commonBackend returns the links in --etcd-servers, if all API servers have the same ones and all of them work. Otherwise it
// returns nil.
func (c *ControlPlane) commonBackend() (common backend) {
	for _, n := range c.apiServers() {
		if !c.followsLinks(n) {
			return nil
		}
		all := n.Report.backends()
		at := slices.IndexFunc(all, backend.isMain)
		if at < 0 || len(all[at].working()) < len(all[at]) || slices.ContainsFunc(all[at], c.leadsElsewhere) {
			return nil
		}
		if common != nil && !slices.Equal(common.urls(), all[at].urls()) {
			return nil
		}
		common = all[at]
	}
	return common
}

// mayReachMember reports whether an API server could use a URL in place of those in used. An unknown host may be a load balancer.
func (c *ControlPlane) mayReachMember(used backend, url string) bool {
	listeners, complete := c.listeners(used)
	host := notation.HostOf(url)
	isKnown := notation.IsLoopback(host) || slices.ContainsFunc(listeners, func(l listener) bool { return l.node.hasHost(host) })
	if !complete || !isKnown || slices.Contains(used.urls(), url) {
		return true
	}
	return slices.ContainsFunc(listeners, func(l listener) bool { return l.serves(l.node, url) })
}

package fleet

import (
	"net/url"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// AddressOf returns the most reliable address under which the other nodes reach a host, or "" if it has sent no report.
func AddressOf(c *topology.ControlPlane, host string) string {
	n := c.Node(host)
	if n == nil || n.Report == nil {
		return ""
	}

	for _, peer := range n.Report.Etcd.PeerURLs {
		if u, err := url.Parse(peer); err == nil && u.Hostname() != "" {
			return u.Hostname()
		}
	}

	if c.Kubernetes != nil {
		for _, k := range c.Kubernetes.Nodes {
			if (k.Name == n.Name || k.Name == n.Report.Hostname) && len(k.Addresses) > 0 {
				return k.Addresses[0]
			}
		}
	}
	return n.Report.Hostname
}

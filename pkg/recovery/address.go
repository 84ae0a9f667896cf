package recovery

import (
	"net/url"

	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// address returns the host under which the other nodes reach a member, or the node that has the snapshot. It returns ""
// if that is not known.
func (d *driver) address(p *Plan, n transport.Node) string {
	if cluster, err := p.Decision.Cluster(); err == nil {
		for _, m := range cluster.Members {
			if node := d.nodes[m.Name]; node != nil && node.Name() == n.Name() {
				return firstHost(m.PeerURLs)
			}
		}
	}
	if d.Plane != nil && d.Source.Node != nil && d.Source.Node.Name() == n.Name() {
		for _, node := range d.Plane.Nodes {
			if node.Host == n.Name() && node.Report != nil {
				return surveyedAddress(d.Plane, node)
			}
		}
	}
	return ""
}

// surveyedAddress returns the most reliable address of a node that has sent a report.
func surveyedAddress(plane *topology.ControlPlane, n topology.Node) string {
	if host := firstHost(n.Report.Etcd.PeerURLs); host != "" {
		return host
	}
	if plane.Kubernetes != nil {
		for _, k := range plane.Kubernetes.Nodes {
			if (k.Name == n.Name || k.Name == n.Report.Hostname) && len(k.Addresses) > 0 {
				return k.Addresses[0]
			}
		}
	}
	return n.Report.Hostname
}

func firstHost(urls []string) string {
	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

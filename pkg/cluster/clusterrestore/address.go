package clusterrestore

import (
	"net/url"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// address returns the host under which the other nodes reach a member, or the node that has the snapshot. It returns ""
// if that is not known.
func (p *Plan) address(n transport.Node) string {
	if cluster, err := p.Decision.Cluster(); err == nil {
		for _, m := range cluster.Members {
			if node := p.Members[m.Name]; node != nil && node.Name() == n.Name() {
				return firstHost(m.PeerURLs)
			}
		}
	}
	if holder := p.Request.Source.Node; holder != nil && holder.Name() == n.Name() {
		return fleet.AddressOf(p.Request.Plane, n.Name())
	}
	return ""
}

func firstHost(urls []string) string {
	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

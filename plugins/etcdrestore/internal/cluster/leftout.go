package cluster

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// bringBack adds how to bring back the nodes that the restore has left out.
func (r clusterResult) bringBack(p *output.Page) {
	if len(r.Excluded) == 0 {
		return
	}
	p.Section("Excluded: %s. An excluded node must not boot with its old data.", notation.List(r.Excluded))
	if r.Downgrade != "" {
		p.Line("It may still have the upgraded manifests. First restore the manifests for Kubernetes %s from its %s.", r.Downgrade, nodesetup.UpgradeDir)
	}

	for _, name := range r.Excluded {
		p.Command("# " + topology.IfStarted(name) + ":")
		p.Command(r.rejoin(name))
	}
	r.giveUp(p)
}

// giveUp adds what to do about the excluded nodes that the user has named as destroyed. A member need not have a Node,
// so it only prints commands for the Nodes that the restored cluster has listed.
func (r clusterResult) giveUp(p *output.Page) {
	var nodes, hosts, others []string
	for _, name := range r.Excluded {
		switch {
		case !slices.Contains(r.destroyed, name):
		case r.Check != nil && slices.Contains(r.Check.Nodes, name):
			nodes = append(nodes, name)
		case isEndpoint(r.plane, name):
			hosts = append(hosts, name)
		default:
			others = append(others, name)
		}
	}

	if len(hosts) > 0 {
		p.Line("If they are gone permanently, remove the URLs of %s from --etcd-servers of the API servers.", notation.List(hosts))
	}
	if len(others) > 0 {
		p.Line("If they are gone permanently, replace %s with other machines.", notation.List(others))
	}

	if len(nodes) > 0 {
		p.Line("If they are gone permanently, remove their Nodes, and join other machines with kubeadm:")
	}
	for _, name := range nodes {
		p.Command(r.change("delete node " + output.Quote(name)))
	}
}

// isEndpoint reports whether API servers on other hosts use the etcd of a node.
func isEndpoint(plane *topology.ControlPlane, name string) bool {
	if plane == nil {
		return false
	}
	n := plane.Node(name)
	if n == nil || n.Member == nil {
		return false
	}
	onNode := func(server string) bool {
		return slices.ContainsFunc(n.Member.PeerURLs, func(peer string) bool { return notation.HostOf(peer) == notation.HostOf(server) })
	}
	return !hasAPIServer(plane) || slices.ContainsFunc(plane.Nodes, func(o topology.Node) bool {
		return o.Report != nil && slices.ContainsFunc(o.Report.APIServer.EtcdServers, onNode)
	})
}

// hasAPIServer reports whether any node that has answered runs an API server.
func hasAPIServer(plane *topology.ControlPlane) bool {
	return slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool { return n.Report != nil && n.Report.Role.HasAPIServer() })
}

// restartOthers adds the API servers that the restore has not restarted, because their hosts did not take part.
func (r clusterResult) restartOthers(p *output.Page) {
	const clients = "No client of this etcd was restarted. Restart those that may have the old data in their caches, or that log in with a password."
	if r.inSet {
		p.Section(clients)
	}
	if r.plane == nil {
		return
	}

	var running []string
	for _, n := range r.plane.Nodes {
		if n.Member == nil && n.Report == nil && n.Ready != nil && !n.Excluded {
			running = append(running, n.Name)
		}
	}

	switch {
	case len(running) > 0:
		p.Section("The API servers on %s were not restarted, and may have the old data in their caches. Restart them.", notation.List(running))
	case r.onlyEtcd && withoutKubernetes(r.plane):
		p.Section(clients)
	case !hasAPIServer(r.plane):
		p.Section("No API server was restarted. Restart all that use this etcd, because they may have the old data in their caches.")
	}
}

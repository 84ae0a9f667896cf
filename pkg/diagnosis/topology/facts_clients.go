package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
)

// kubeadm can also run etcd on hosts of its own. Then the control-plane nodes are only clients of etcd: they
// have an API server, but no member. The verdicts about members must not count them as nodes whose etcd is
// missing.

// isClient reports whether a node runs an API server, and its etcd runs on other hosts.
func (n *Node) isClient() bool {
	return n.Report != nil && n.Report.Role != nil && n.Report.Role.APIServer && !n.Report.Role.Etcd
}

// isEtcdHost reports whether a node runs etcd, and its API servers run on other hosts.
func (n *Node) isEtcdHost() bool {
	return n.Report != nil && n.Report.Role != nil && n.Report.Role.Etcd && !n.Report.Role.APIServer
}

// showsRole reports whether the report of a node shows which part of a control plane it runs. A machine that was reset
// has no files of either part.
func (n *Node) showsRole() bool {
	return n.Report != nil && !n.Report.ran(layout.None) && !n.Report.ran(layout.Worker)
}

// onOwnHost reports whether a node is a host of etcd, and so not a node in Kubernetes. A node that does not show its role
// counts as one if etcd runs on its own hosts, and Kubernetes does not know the node.
func (c *ControlPlane) onOwnHost(n *Node) bool {
	if n.showsRole() {
		return n.isEtcdHost()
	}
	k := c.Kubernetes
	external := k != nil && n.Member != nil && slices.Contains(hostsOf(k.External), address(n.Member))
	return (c.apart || external) && n.Ready == nil
}

// mayHaveNode reports false if an API server has shown that Kubernetes has no Node for a machine.
func (c *ControlPlane) mayHaveNode(n *Node) bool {
	return c.Kubernetes == nil || c.Kubernetes.Unproven || n.Ready != nil
}

// deleteNode returns the step that deletes a Node from Kubernetes.
func (c *ControlPlane) deleteNode(name string) step {
	return c.kubectlStep("delete node " + hint.Path(name))
}

// setClientsApart moves the clients from Nodes to clients. If all nodes with a report are clients or hosts of
// etcd, so are the nodes that only Kubernetes knows.
func (c *ControlPlane) setClientsApart() {
	hasClient := slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.isClient() })
	hasEtcdHost := slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.isEtcdHost() })
	hasOtherRole := slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.showsRole() && !n.isEtcdHost() })
	onlyEtcdHosts := hasEtcdHost && !hasOtherRole
	c.apart = hasClient || onlyEtcdHosts
	if !c.apart {
		return
	}

	var without []KubeNode // nodes in Kubernetes that are not known to have etcd
	if c.Kubernetes != nil {
		without = slices.DeleteFunc(slices.Clone(c.Kubernetes.Nodes), c.hasEtcd)
	}

	known := func(n *Node) bool { return n.Report == nil && slices.ContainsFunc(without, n.is) }
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n Node) bool {
		if !n.isClient() && !known(&n) {
			return false
		}

		n.Name = cmp.Or(n.Name, n.Host)
		if n.Report != nil {
			n.Name = cmp.Or(n.Report.Hostname, n.Host)
		}
		c.clients = append(c.clients, n)
		return true
	})

	for _, kn := range without {
		i := slices.IndexFunc(c.clients, func(n Node) bool { return n.is(kn) })
		if i < 0 {
			c.clients = append(c.clients, Node{Name: kn.Name})
			i = len(c.clients) - 1
		}
		ready := kn.Ready
		c.clients[i].Ready = &ready
	}
}

// hasEtcd reports whether a node in Kubernetes runs etcd, according to its own report or to the members in another one.
func (c *ControlPlane) hasEtcd(kn KubeNode) bool {
	there := func(m Member) bool { return slices.Contains(kn.Addresses, address(&m)) }
	if i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Report != nil && n.is(kn) }); i >= 0 {
		return !c.Nodes[i].isClient()
	}
	return slices.ContainsFunc(c.Nodes, func(n Node) bool {
		return n.Report != nil && !n.isClient() && slices.ContainsFunc(n.Report.Data.Members, there)
	})
}

// isKubeClient reports whether a node in Kubernetes is one of the clients.
func (c *ControlPlane) isKubeClient(kn KubeNode) bool {
	return slices.ContainsFunc(c.clients, func(n Node) bool { return n.is(kn) })
}

// withClients returns the nodes and the clients.
func (c *ControlPlane) withClients() (all []*Node) {
	for _, nodes := range [][]Node{c.Nodes, c.clients} {
		for i := range nodes {
			all = append(all, &nodes[i])
		}
	}
	return all
}

// withServer returns a node with an API server whose etcd serves, or nil.
func (c *ControlPlane) withServer() *Node {
	for _, n := range c.withClients() {
		servesOwn := n.Voter() && n.State == Serving && !n.isEtcdHost()
		servesAsClient := n.isClient() && n.Report.Health.Serves
		if servesOwn || servesAsClient {
			return n
		}
	}
	return nil
}

// endpoints returns the number of etcds that the API servers use, or 0 if that is not known.
func (c *ControlPlane) endpoints() (count int) {
	for _, n := range c.clients {
		if n.Report != nil {
			count = max(count, len(n.Report.APIServer.EtcdServers))
		}
	}
	if count == 0 && c.Kubernetes != nil {
		return len(c.Kubernetes.External)
	}
	return count
}

// clientsOnly returns the decision if control-plane nodes have answered, but no host of etcd.
func (c *ControlPlane) clientsOnly() *decision.Decision {
	var a advice
	if !c.allNew() {
		a.Say("No etcd host answered.")
		a.Append(c.findOut(c.hiddenNodes(false)))
		return a.In(StateUnknown)
	}

	hosts := notation.List(c.names())
	if slices.ContainsFunc(c.clients, func(n Node) bool { return n.Report != nil && n.Report.Health.Serves }) {
		a.Sayf("There is no etcd on %s, but the API servers' etcd is up: add its hosts with --ssh.", hosts)
		return a.In(StateUnknown)
	}

	a.Add(task("install etcd on " + hosts + ", with its certificates, then"))
	a.Add(lookAgain())
	a.Say("The etcd hosts answer, but have neither etcd nor its data. Install etcd there again, and restore an archive or a snapshot.")
	return a.In(StateLost)
}

// addClients adds the clients to Nodes after the members have been judged.
func (c *ControlPlane) addClients() {
	for i := range c.clients {
		n := &c.clients[i]
		n.State = NoEtcd
		if n.Report == nil {
			n.State = c.stateOf(n)
		}
	}
	c.Nodes = append(c.Nodes, c.clients...)
	slices.SortStableFunc(c.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
}

// unaskedMembers returns the client URLs of the etcds that the API servers use, and that run on no node that
// was asked.
func (c *ControlPlane) unaskedMembers() (urls []string) {
	for _, n := range c.clients {
		if n.Report == nil {
			continue
		}
		for _, u := range n.Report.APIServer.EtcdServers {
			asked := slices.ContainsFunc(c.Nodes, func(o Node) bool {
				byHostname := o.Report != nil && o.Report.Hostname == notation.HostOf(u)
				return o.Host == notation.HostOf(u) || slices.Contains(o.hosts(), notation.HostOf(u)) || byHostname
			})
			if !asked {
				urls = append(urls, u)
			}
		}
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// findClients finds the problems of the clients, and the clients that a restore cannot reach. Their API servers keep
// running, and cannot access the new data before the restore is committed.
func (c *ControlPlane) findClients() {
	for i := range c.clients {
		n := &c.clients[i]
		c.findUnhealthy(n)
		switch {
		case n.Excluded:
		case n.Report != nil && n.Ready != nil && !*n.Ready:
			c.mention(n, NodeNotReady, fmt.Sprintf("Kubernetes reports that %s is not ready", n.Name))
		case n.Report == nil:
			c.addFor(n, Finding{
				Kind:    NodeNotAsked,
				Message: fmt.Sprintf("a restore does not restart the API server on %s, which was not asked%s", n.Name, because(n.why())),
				Resolve: "add --ssh " + cmp.Or(n.Host, n.Name) + "; or restart the API server there after a restore",
			})
		}
	}
}

func because(why string) string {
	why = strings.TrimSpace(why)
	if why == "" {
		return ""
	}
	return ": " + why
}

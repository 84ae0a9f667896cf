package topology

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
)

// findLeftOut adds the findings about a node that the restore leaves out.
func (c *ControlPlane) findLeftOut(n *Node) {
	if n.Report.ran(layout.Worker) {
		c.mention(n, Excluded, n.Name+" is a worker, and left out: it runs no control-plane component")
		return
	}
	c.mention(n, Excluded, n.Name+" is left out: it must not boot with its old data")
	c.findServing(n)
	c.findHidden(n)
}

// findServing finds a running API server on a node that the restore leaves out. The restore does not
// stop this API server, so it would serve old data next to the new cluster (I7).
func (c *ControlPlane) findServing(n *Node) {
	if !n.mayServeClients() {
		return
	}

	const server = "kube-apiserver"
	stop := "move the manifests out of " + n.Report.Manifests.Path + " there"
	running := "but its API server is running: it would keep serving the old data next to the new cluster"
	if disable := n.Report.runner(server).Command(nodesetup.Disable); disable != "" {
		stop = "stop it there, also for the next boot: " + disable
	}
	if k := n.Report.container(server); k.IsUnknown() {
		running = "and its API server may keep serving the old data next to the new cluster: the containers cannot be listed: " + k.Why()
	}

	c.add(Finding{
		Kind:    Excluded,
		Node:    n.Name,
		Blocks:  true,
		Message: fmt.Sprintf("%s is left out, %s", n.Name, running),
		Resolve: fmt.Sprintf("power %s off, or %s; or do not leave it out", n.Name, stop),
	})
}

// mayServeClients reports whether the node has an API server that may be running, and has data to serve.
func (n *Node) mayServeClients() bool {
	if n.Report == nil || n.isEtcdHost() {
		return false
	}
	noData := n.Report.barren() && onLoopback(n.Report.APIServer.EtcdServers)
	return !noData && n.Report.mayRun("kube-apiserver")
}

// findHidden finds a reason not to leave out a node that could not be asked. If the node is running,
// the restore does not stop its API server (I7), and etcd may serve with it (I6).
func (c *ControlPlane) findHidden(n *Node) {
	sign := c.elsewhere()
	switch {
	case !c.hidden(n):
		return
	case n.State == NoReport:
		remedy := "power it off, and try again; or do not exclude it"
		if n.remedy != "" {
			remedy += ": " + n.remedy
		}
		server := "API server"
		if c.onOwnHost(n) {
			server = "etcd"
		}
		c.add(Finding{
			Kind:    Excluded,
			Node:    n.Name,
			Message: fmt.Sprintf("%s is left out, but it may run, and its %s would keep serving the old data: %s", n.Name, server, n.why()),
			Resolve: remedy,
			Blocks:  true,
		})
	case sign != "":
		c.add(Finding{
			Kind:    Excluded,
			Node:    n.Name,
			Message: fmt.Sprintf("%s is left out, but it may be part of a working quorum: %s", n.Name, sign),
			Resolve: "do not exclude it, or power it off; check the status: " + hint.Plugin("status").For(c.hints),
			Blocks:  true,
		})
	}
}

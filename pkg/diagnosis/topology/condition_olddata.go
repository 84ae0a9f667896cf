package topology

import (
	"cmp"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// This file is about nodes that are off, and have the data from before a restore. Together, they may be a quorum of the old
// cluster (I6). So no advice starts them.

// IfStarted returns the condition for the rejoin of a node that a restore has left out, in case it starts although it must not.
func IfStarted(node string) string { return "if " + node + " starts anyway, immediately" }

// keepOff returns the advice for nodes that are off, and would serve old data.
func (c *ControlPlane) keepOff() (a advice) {
	away := c.offNonMembers()
	if len(away) == 0 {
		return a
	}

	since := "other data"
	if last := c.lastRestored(); last != nil {
		since = "the data from before restore " + last.Decision
	}

	if c.inPods() {
		a.Sayf("The PVCs of %s may have %s: add one replica at a time, and let it rejoin.", notation.List(away), since)
		return a
	}

	a.Append(c.rejoinIfStarted(away), c.replace(away))
	a.Sayf("%s %s not answer, and must not start with %s: reinstall or replace %s.",
		notation.List(away), english.PluralWord(len(away), "does", "do"), since, english.PluralWord(len(away), "it", "them"))
	if c.apart {
		a.Say("If a host is gone permanently, remove it from --etcd-servers of the API servers.")
	}
	return a
}

// rejoinIfStarted returns the advice for nodes that start although they must not.
func (c *ControlPlane) rejoinIfStarted(nodes []string) advice {
	a := c.publishPeerURL()
	for _, name := range nodes {
		a.Add(onlyIf(IfStarted(name), step{On: name, Do: decision.Rejoin{}}))
	}
	return a
}

// replace returns the advice that makes room for new machines, if Kubernetes has Nodes for the old ones.
func (c *ControlPlane) replace(away []string) (a advice) {
	away = slices.DeleteFunc(slices.Clone(away), func(name string) bool { return cmp.Or(c.Node(name), &Node{}).Ready == nil })
	if len(away) == 0 {
		return a
	}

	var deletions []step
	for _, name := range away {
		deletions = append(deletions, c.deleteNode(name))
	}
	a.Add(onlyIf("only for nodes that are gone or reinstalled; then join the new machines with kubeadm", deletions...))
	return a
}

// mustStayOff reports whether a node without a report may have old data, because a restore has left it out or is leaving it out.
func (c *ControlPlane) mustStayOff(n *Node) bool {
	if n.Member == nil {
		return c.isLeftOut(n) || slices.Contains(c.offNonMembers(), n.Name)
	}
	return slices.ContainsFunc(c.Runs, func(r Run) bool { return len(r.Members) > 0 && !slices.Contains(r.Members, n.Member.name()) })
}

// AbandonedHosts returns the names in the transport of the nodes that are off, and no longer belong to the cluster. It
// returns nil if a member has not answered, because that member may be on one of them.
func (c *ControlPlane) AbandonedHosts() (hosts []string) {
	if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Member != nil && n.Report == nil }) {
		return nil
	}
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Report == nil && n.Host != "" && c.mustStayOff(n) {
			hosts = append(hosts, n.Host)
		}
	}
	return hosts
}

// offNonMembers returns the names of control-plane nodes that are off and are not members. When they start, they may serve
// the data from before a restore, and this program cannot prevent it (I7).
func (c *ControlPlane) offNonMembers() (away []string) {
	if c.ClusterID == "" {
		return nil
	}

	nameless := slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.State == Bare && n.Name == n.Host }) // one of these nodes may be the missing one
	if last := c.lastRestored(); last != nil && last.ClusterID == c.ClusterID && !nameless {
		onlyEtcd := len(c.reporting(func(r *Report) bool { return r.Role.HasAPIServer() })) == 0 // without an API server, a minority serves nothing
		for _, name := range last.LeftOut {
			if c.Node(name) == nil && !c.deleted() && !onlyEtcd {
				away = append(away, name)
			}
		}
	}

	// These nodes are known by name, but not at the addresses that were tried. Or one of them may be a
	// member.
	known := len(away) > 0 || slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Member != nil && n.Host == "" })
	for _, n := range c.Nodes {
		unreached := n.State == Unreached && (n.Name != n.Host || !known)
		notReady := (n.State == NotAsked || n.podless) && n.Ready != nil && !*n.Ready
		off := unreached || notReady
		if n.Member == nil && !n.Excluded && off {
			away = append(away, n.Name)
		}
	}
	return away
}

// deleted reports whether the nodes in Kubernetes are known. A node that is not listed there was given
// up: the advice for nodes that are gone permanently is to delete them from Kubernetes. Hosts of etcd are
// never listed there. They were given up if the API servers use no more etcds than there are members.
func (c *ControlPlane) deleted() bool {
	if count := c.endpoints(); c.apart && count > 0 {
		return count <= c.Verdict.Voters
	}
	return c.Kubernetes != nil && len(c.Kubernetes.Nodes) > 0
}

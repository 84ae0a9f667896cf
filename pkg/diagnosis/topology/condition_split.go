package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
)

// Restored is the last restore that was completed on a node.
type Restored struct {
	Run       string    `json:"run"`
	Decision  string    `json:"decision"` // the same on all nodes of a restore; it starts with the time
	ClusterID string    `json:"clusterID"`
	Time      time.Time `json:"time"`
	LeftOut   []string  `json:"leftOut,omitempty"`        // members of the old cluster that are not in the new one
	DataDir   string    `json:"dataDir,omitempty"`        // created by the restore for etcd; "" if it was deleted
	Earlier   []string  `json:"earlierMembers,omitempty"` // IDs of the members in the snapshots and in the old data of the node's restores
}

// Cluster is one of several clusters that serve simultaneously.
type Cluster struct {
	ID       string   `json:"clusterID"`
	Nodes    []string `json:"nodes"`
	Revision int64    `json:"revision"`
}

// restored returns the restore that created the current data of the node, or nil if that is not known.
func (n *Node) restored() *Restored {
	if r := n.Report; r != nil && r.Restored != nil && r.Restored.ClusterID == r.Data.ClusterID {
		return r.Restored
	}
	return nil
}

// lastRestored returns the newest restore whose data is on any node.
func (c *ControlPlane) lastRestored() (last *Restored) {
	for i := range c.Nodes {
		if r := c.Nodes[i].restored(); r != nil && (last == nil || r.Decision > last.Decision) {
			last = r
		}
	}
	return last
}

// sides groups the serving nodes by cluster, the largest group first.
func (c *ControlPlane) sides() [][]*Node {
	return groupByCluster(c.where(func(n *Node) bool {
		servesData := n.Report != nil && n.Report.Health.Serves && !n.Report.emptied()
		return servesData && n.Report.Data.ClusterID != "" && !n.Excluded
	}))
}

// groupByCluster groups nodes by the cluster of their data, the largest group first. The cluster ID alone does not
// distinguish clusters: nodes that were restored separately by hand have the same ID.
func groupByCluster(nodes []*Node) (sides [][]*Node) {
	for _, n := range nodes {
		at := slices.IndexFunc(sides, func(side []*Node) bool {
			return !slices.ContainsFunc(side, func(other *Node) bool { return !other.Report.sharesCluster(n.Report) })
		})
		if at < 0 {
			sides = append(sides, nil)
			at = len(sides) - 1
		}
		sides[at] = append(sides[at], n)
	}
	slices.SortStableFunc(sides, func(a, b []*Node) int { return bySize(b, a) })
	return sides
}

// bySize compares clusters by the number of nodes that were asked, then by the number of members.
func bySize(a, b []*Node) int {
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(len(a[0].Report.Data.Members), len(b[0].Report.Data.Members)))
}

// undecided reports whether several clusters serve, no fact shows which one is the right one, and the others cannot rejoin it.
func (c *ControlPlane) undecided() bool {
	sides := c.sides()
	if len(sides) < 2 || bySize(sides[0], sides[1]) != 0 || c.lastRestored() != nil {
		return false
	}
	return c.inPods() || sides[0][0].Report.isCloneOf(sides[1][0].Report)
}

// clusters returns the clusters that serve, the one to keep first. It returns nil if there is at most one.
func (c *ControlPlane) clusters() (all []Cluster) {
	sides := c.sides()
	if len(sides) < 2 {
		return nil
	}

	for _, side := range sides {
		cluster := Cluster{ID: side[0].Report.Data.ClusterID, Nodes: names(side)}
		for _, n := range side {
			cluster.Revision = max(cluster.Revision, n.Report.Revision())
		}
		all = append(all, cluster)
	}
	slices.SortStableFunc(all, func(a, b Cluster) int { return cmp.Compare(c.rank(b), c.rank(a)) })
	return all
}

// strangers returns the nodes that serve an empty cluster, or the data of another one.
func (c *ControlPlane) strangers() []*Node {
	foreign := slices.DeleteFunc(slices.Concat(c.sides()...), func(n *Node) bool { return n.State != Foreign })
	return append(c.emptied(), foreign...)
}

// split applies if nodes serve data of another cluster. Clients then get answers from different
// clusters, and each write is missing in one of them.
func (c *ControlPlane) split() *decision.Decision {
	strangers := c.strangers()
	switch {
	case len(strangers) > 0 && !slices.ContainsFunc(strangers, func(n *Node) bool { return !c.isInTheWay(n) }):
		return nil
	case c.ClusterID == "" && len(c.Clusters) > 1:
		return c.keepOne().In(StateSplit)
	case c.ClusterID == "" || len(strangers) == 0:
		return nil
	}

	serve := list(strangers) + " " + english.PluralWord(len(strangers), "serves", "serve")
	other := "different data than " + c.right()
	if !slices.ContainsFunc(strangers, func(n *Node) bool { return !n.unwritten() }) {
		other = "an empty cluster instead of the data of " + c.right()
	}

	var a advice
	if !c.quorate() { // only nodes of other clusters serve, and it is not known yet whether the right members can
		a.Sayf("%s %s. The correct cluster is down: leave %s running until it is back.", serve, other, list(strangers))
		a.Append(c.wayBack(StateSplit))
		return a.In(StateSplit)
	}

	if missing := c.onlyInFlags(); len(missing) > 0 {
		a.Say("Split brain: several clusters are serving, and etcd's flags list more members.")
		a.Append(c.askToo(missing))
		return a.In(StateSplit)
	}

	if len(strangers) == len(c.emptied()) {
		other = "an empty cluster after a data loss, separate from the cluster of " + c.right()
	}
	a = c.rejoin(strangers...) // a rejoin stops its node first
	a.Sayf("Split brain: %s %s, and clients get answers from both; replace %s now.", serve, other, list(strangers))
	a.AppendNew(c.bringBack(slices.DeleteFunc(c.nonMembers(), func(n *Node) bool { return slices.Contains(strangers, n) })))
	return a.In(StateSplit)
}

// keepOne returns the advice for pods or cloned machines that each serve their own cluster.
func (c *ControlPlane) keepOne() advice {
	var revisions []string
	for _, cluster := range c.Clusters {
		revisions = append(revisions, fmt.Sprintf("%s at revision %d", notation.List(cluster.Nodes), cluster.Revision))
	}

	best := datacopy.BestCopy(slices.Concat(c.sides()...), (*Node).Copy)
	var a advice
	a.Sayf("Split brain: %d clusters serve different data: %s.", len(c.Clusters), strings.Join(revisions, ", "))
	a.Sayf("Keep one, such as the cluster of %s: save it, and restore it.", best.Name)
	a.Append(c.restoreFrom(best))
	return a
}

// rank returns 1 for the cluster that the other nodes have to join.
func (c *ControlPlane) rank(a Cluster) int {
	return oneIf(a.ID == c.ClusterID && c.Node(a.Nodes[0]).State != Foreign)
}

// right names the nodes that have the right data, and the restore that created it.
func (c *ControlPlane) right() string {
	var members []string
	for _, n := range c.Nodes {
		if n.Report != nil && n.Report.Data.ClusterID == c.ClusterID && n.State != Emptied && n.State != Foreign {
			members = append(members, n.Name)
		}
	}
	if last := c.lastRestored(); last != nil {
		return fmt.Sprintf("%s (from restore %s)", notation.List(members), last.Decision)
	}
	return notation.List(members)
}

// unlikeKubeadm returns a node whose etcd does not follow kubeadm's conventions, or nil.
func (c *ControlPlane) unlikeKubeadm() *Node {
	i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Report != nil && !n.Report.Etcd.Runner().LikeKubeadm() })
	if i < 0 {
		return nil
	}
	return &c.Nodes[i]
}

// External returns the client URLs of an etcd that runs on other hosts, if none of these hosts was asked.
func (c *ControlPlane) External() []string {
	if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil && !n.isClient() }) {
		return nil
	}
	if k := c.Kubernetes; k != nil && len(k.External) > 0 {
		silent := slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return n.Host == "" || n.Report != nil || n.Ready != nil })
		if c.apart && len(silent) >= len(k.External) { // they are not nodes in Kubernetes, so they are these hosts
			return nil
		}
		return k.External
	}
	return c.unaskedMembers()
}

func hostsOf(urls []string) (hosts []string) {
	for _, u := range urls {
		hosts = append(hosts, notation.HostOf(u))
	}
	return hosts
}

func (c *ControlPlane) findExternal() {
	urls := c.External()
	if len(urls) == 0 {
		return
	}
	c.add(Finding{
		Kind:    EtcdExternal,
		Message: fmt.Sprintf("%s: the API servers use %s", ErrExternal, strings.Join(urls, ",")),
		Resolve: "connect to these hosts, too: add --ssh " + strings.Join(hostsOf(urls), ","),
		Blocks:  true,
	})
}

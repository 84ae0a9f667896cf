package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
)

// unstarted reports whether a member was added and its etcd was never started. A started member
// publishes its name.
func (c *ControlPlane) unstarted(n *Node) bool {
	nameless := n.Member != nil && n.Member.ID != "" && n.Member.Name == ""
	return n.State == NotAsked && nameless && c.storesNames()
}

// neverStarted returns the voters that were added and never started.
func (c *ControlPlane) neverStarted() []*Node {
	return slices.DeleteFunc(c.votersIn(NotAsked), func(n *Node) bool { return !c.unstarted(n) })
}

// storesNames reports whether the databases contain the names of all members that were started. Those
// of etcd 3.5.1 to 3.5.19 lack the names of added members.
func (c *ControlPlane) storesNames() bool {
	for _, n := range c.Nodes {
		if n.Report == nil || len(n.Report.Data.Members) == 0 {
			continue
		}
		v, err := semver.NewVersion(strings.TrimPrefix(n.Report.Etcd.Version, "v"))
		affected := func() bool { return v.Major == 3 && v.Minor == 5 && v.Patch >= 1 && v.Patch < 20 }
		if err != nil || affected() {
			return false
		}
	}
	return true
}

// startFirst adds the steps for members that were never started, and returns a description. They have
// no data, and while they are off, they count as failed members.
func (c *ControlPlane) startFirst(nodes []*Node) string {
	if len(nodes) == 0 {
		return ""
	}
	text := fmt.Sprintf("%s %s added, and etcd was never started there: ", english.List(names(nodes)), plural(len(nodes), "was", "were"))
	if c.Verdict.Serving < c.Verdict.Quorum {
		c.step(DoNote, "", "start etcd on "+english.List(names(nodes))+", then")
		c.step(DoStatus, "", "")
		return text + "start it, because the other members are not a quorum."
	}
	c.step(DoNote, "", "unless "+english.List(names(nodes))+" "+plural(len(nodes), "is", "are")+" joining now")
	for _, n := range nodes {
		c.step(DoRemove, n.Name, n.Member.ID)
	}
	return text + "start it, or remove " + plural(len(nodes), "it", "them") + "."
}

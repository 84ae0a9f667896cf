package topology

import (
	"fmt"
	"strings"

	"github.com/coreos/go-semver/semver"
	"github.com/dustin/go-humanize/english"
)

// unstarted reports whether a member was added and its etcd was never started. A started member
// publishes its name.
func (c *ControlPlane) unstarted(n *Node) bool {
	return n.State == NotAsked && n.wasOnlyAdded() && c.storesNames()
}

// wasOnlyAdded reports whether the node's member has no name, which etcd publishes at its first start.
func (n *Node) wasOnlyAdded() bool {
	return n.Member != nil && n.Member.ID != "" && n.Member.Name == ""
}

// Unstarted reports whether a member was added and its etcd was never started, so that it has no data.
func (c *ControlPlane) Unstarted(n *Node) bool {
	isNewMachine := n.State == Bare && n.wasOnlyAdded()
	return c.unstarted(n) || isNewMachine
}

// neverStarted returns the voters that were added and never started, unless the user has excluded them.
func (c *ControlPlane) neverStarted() []*Node {
	return only(c.keptIn(NotAsked), c.unstarted)
}

// storesNames reports whether the databases contain the names of all members that were started. Those
// of etcd 3.5.1 to 3.5.19 lack the names of added members.
func (c *ControlPlane) storesNames() bool {
	for _, n := range c.Nodes {
		if n.Report == nil || len(n.Report.Data.Members) == 0 {
			continue
		}
		v, err := semver.NewVersion(strings.TrimPrefix(n.Report.Etcd.Version, "v"))
		if err != nil {
			return false
		}
		if v.Major == 3 && v.Minor == 5 && v.Patch >= 1 && v.Patch < 20 {
			return false
		}
	}
	return true
}

// startFirst returns the advice for members that were never started. They have
// no data, and while they are off, they count as failed members.
func (c *ControlPlane) startFirst(nodes []*Node) (a advice) {
	if len(nodes) == 0 {
		return a
	}

	added := fmt.Sprintf("%s %s added, and etcd was never started there", list(nodes), english.PluralWord(len(nodes), "was", "were"))
	if c.Verdict.Serving < c.Verdict.Quorum {
		a.Add(task("start etcd on " + list(nodes) + ", then"))
		a.Add(lookAgain())
		a.Sayf("%s: start it, because the other members are not a quorum.", added)
		return a
	}

	a.OnlyIf("unless "+list(nodes)+" "+english.PluralWord(len(nodes), "is", "are")+" joining now", removeMembers(nodes...))
	a.Sayf("%s: start it, or remove %s.", added, english.PluralWord(len(nodes), "it", "them"))
	return a
}

// resolveUnstarted says what to do about a member that was never started. Only a quorum can remove it.
func (c *ControlPlane) resolveUnstarted(n *Node) string {
	text := "start its etcd"
	if len(c.serving()) > 0 {
		text += ", or remove the member"
	}
	return text + c.orWithout(", or ", n)
}

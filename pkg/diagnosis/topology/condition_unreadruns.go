package topology

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// unreadRuns returns the nodes whose records of restores cannot be read.
func (c *ControlPlane) unreadRuns() []*Node {
	return c.where(func(n *Node) bool { return n.Report != nil && n.Report.RunsError != "" && n.Report.Root && !n.Excluded })
}

// runsUnknown applies if the records of restores on a node cannot be read, and the advice depends
// on them: a restore may be unfinished, and the last restore determines which cluster is the right one.
func (c *ControlPlane) runsUnknown() *decision.Decision {
	nodes := c.unreadRuns()
	if len(nodes) == 0 {
		return nil
	}
	if c.quorate() && !c.severalClusters() { // the advice does not depend on the records
		return nil
	}

	var a advice
	for _, n := range nodes {
		a.On(decision.Shell{Command: lookAtRuns}, n.Name)
	}
	a.Add(lookAgain())
	a.Sayf("The restore journals on %s cannot be read: %s.", list(nodes), nodes[0].Report.RunsError)
	a.Say("A restore may be unfinished there. Find out why, and check the status again.")
	return a.In(StateUnknown)
}

// severalClusters reports whether the data of the nodes belongs to more than one cluster.
func (c *ControlPlane) severalClusters() bool {
	first := ""
	for _, n := range c.Nodes {
		if n.Report == nil || n.Report.Data.ClusterID == "" {
			continue
		}
		if first != "" && n.Report.Data.ClusterID != first {
			return true
		}
		first = n.Report.Data.ClusterID
	}
	return false
}

// lookAtRuns is the command that shows why the records of restores cannot be read.
var lookAtRuns = "ls -la " + hint.Path(nodesetup.DefaultRuns)

// runsUnread returns the advice for a node whose records of restores cannot be read.
func (j nodeJudge) runsUnread() (Advice, bool) {
	if j.RunsError == "" {
		return Advice{}, false
	}
	return advise(StateUnknown, fmt.Sprintf("The restore journals on this node cannot be read: %s. A restore may be unfinished: find out why.", j.RunsError), commands(lookAtRuns)...)
}

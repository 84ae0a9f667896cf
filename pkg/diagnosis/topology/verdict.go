package topology

import (
	"cmp"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
)

// The states of a control plane.
const (
	StateHealthy    = "healthy"    // all members serve, and nothing else is wrong
	StateDegraded   = "degraded"   // a quorum serves, and something is wrong
	StateDown       = "down"       // no quorum
	StateUnfinished = "unfinished" // a restore has not been finished
	StateUnknown    = "unknown"    // the facts are not sufficient
	StateExternal   = "external"   // etcd runs on other hosts
	StateSplit      = "split"      // several clusters serve
	StateLost       = "lost"       // etcd serves, and the cluster's data was deleted from it
)

// Verdict summarizes the state of the control plane. Decision has the next steps.
type Verdict struct {
	State     string   `json:"state"`
	Message   string   `json:"message"`
	Voters    int      `json:"voters"`
	Quorum    int      `json:"quorum"` // number of voters that form a quorum
	Serving   int      `json:"serving"`
	Salvage   *Salvage `json:"salvage,omitempty"` // if no quorum serves
	Snapshots []Loss   `json:"snapshots"`

	Unchecked []string `json:"unchecked,omitempty"` // the checks of the command check that have no result, if the members are healthy

	// If the steps have a restore: the other sources that the nodes know.
	Archive string `json:"-"` // URL, with the moment before an empty cluster began
	Older   *Found `json:"-"` // the newest data in another directory
	OlderOn string `json:"-"` // its node

	OnlyChecked  bool `json:"-"` // only check finds this: status does not compare data of this size
	OnlyUnproven bool `json:"-"` // the state is only unknown because no API server has answered
}

// count counts the voters, and those that serve.
func (c *ControlPlane) count() {
	v := &c.Verdict
	v.Voters = len(c.where((*Node).Voter))
	v.Quorum = safety.Majority(v.Voters)

	v.Serving = len(c.serving())
	if v.Serving > 0 {
		v.Serving += len(c.servingElsewhere())
	}
}

// judge makes the decision, and the verdict from it.
func (c *ControlPlane) judge(input Input) {
	c.compareSnapshots(input.Snapshots)
	c.Clusters = c.clusters()
	d := c.decide()
	c.decided = d
	c.Divergent = d.Divergent

	v := &c.Verdict
	v.State = d.State
	v.Message = strings.Join(d.Reasons, " ")
	v.OnlyChecked = d.OnlyChecked
	v.OnlyUnproven = d.OnlyUnproven && d.State == StateUnknown
	if d.ComparesMembers {
		v.Salvage = c.Salvage()
	}
	if !d.NeedsSource {
		return
	}

	v.Archive = c.archive()
	if old := bestSpare(c.sourceDirectories(c.namesBackup())); old.node != nil {
		v.Older = &old.dir
		v.OlderOn = old.node.Name
	}
}

// serving returns the largest group of voters with the same leader.
func (c *ControlPlane) serving() (names []string) {
	leaders := map[string][]string{}
	for _, n := range c.Nodes {
		if n.Voter() && n.State == Serving {
			l := n.Report.Health.Leader
			leaders[l] = append(leaders[l], n.Name)
		}
	}
	for _, followers := range leaders {
		if len(followers) > len(names) {
			names = followers
		}
	}
	return names
}

// restoreByHand returns the command that restores an etcd without a static pod.
func restoreByHand(members string) string {
	return hint.SnapshotX("restore", "SNAPSHOT").Switch("all-members").Flag("initial-cluster", cmp.Or(members, "NAME=PEER-URL,...")).WithSource()
}

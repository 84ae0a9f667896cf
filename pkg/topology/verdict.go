package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/rules"
	"github.com/etcd-restore/etcd-restore/pkg/node"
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

// Verdict summarizes the state of the control plane and contains the next steps.
type Verdict struct {
	State     string   `json:"state"`
	Message   string   `json:"message"`
	Voters    int      `json:"voters"`
	Quorum    int      `json:"quorum"` // number of voters that form a quorum
	Serving   int      `json:"serving"`
	Salvage   *Salvage `json:"salvage,omitempty"` // if no quorum serves
	Snapshots []Loss   `json:"snapshots"`
	Steps     []Step   `json:"-"`

	// If the steps have a restore: the other sources that the nodes know.
	Archive string `json:"-"` // URL, with the moment before an empty cluster began
	Older   *Found `json:"-"` // the newest data in another directory
	OlderOn string `json:"-"` // its node

	OnlyChecked bool `json:"-"` // only check finds this: status does not compare data of this size
}

// count counts the voters, and those that serve.
func (c *ControlPlane) count() {
	v := &c.Verdict
	for _, n := range c.Nodes {
		if n.Voter() {
			v.Voters++
		}
	}
	v.Quorum = rules.Majority(v.Voters)
	v.Serving = len(c.serving())
	if v.Serving > 0 {
		for i := range c.Nodes {
			if n := &c.Nodes[i]; n.Voter() && c.servesElsewhere(n) {
				v.Serving++
			}
		}
	}
}

// judge sets the verdict: the first condition that applies.
func (c *ControlPlane) judge(input Input) {
	v := &c.Verdict
	c.compareSnapshots(input.Snapshots)
	for _, k := range catalogue() {
		if k.all != nil && k.all(c) {
			break
		}
	}
	for _, l := range v.Snapshots {
		v.Message += " S" + strings.TrimPrefix(c.lossClause(l), "s") + "."
	}
	c.clearTheWay()
	c.unforceFirst()
	c.preparePlan(c.careful(v.Steps))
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
	return "etcdctl-snapshot-x restore SNAPSHOT --all-members --initial-cluster " + hint.Path(cmp.Or(members, "NAME=PEER-URL,..."))
}

func (c *ControlPlane) external() bool {
	if len(c.External()) == 0 {
		return false
	}
	c.Verdict.State = StateExternal
	c.Verdict.Message = fmt.Sprintf("etcd runs on other hosts: the API servers use %s. Connect to these hosts, too.", strings.Join(c.External(), ", "))
	c.step(DoAsk, "", strings.Join(hostsOf(c.External()), " "))
	return true
}

// unfinished is the verdict if there is an unfinished run. It describes the last one.
func (c *ControlPlane) unfinished() bool {
	if len(c.Runs) == 0 {
		return false
	}
	last := slices.MaxFunc(c.Runs, func(a, b Run) int { return strings.Compare(a.Name, b.Name) })
	var working, stopped []string
	var committed, back, damaged bool
	staging := true
	for _, r := range c.Runs {
		if r.ID() != last.ID() {
			continue
		}
		if r.Busy {
			working = append(working, r.Node)
		} else {
			stopped = append(stopped, r.Node)
		}
		committed = committed || r.Committed
		back = back || r.State == runGoingBack
		damaged = damaged || r.State == runDamaged
		staging = staging && strings.HasPrefix(r.Step, "stage/")
	}
	id := last.ID()
	title := last.noun() + " " + id
	where := english.List(stopped)
	at := ""
	if last.Step != "" {
		at = fmt.Sprintf(", at step %q", last.Step)
	}
	if len(working) > 0 && len(stopped) > 0 {
		at += ", and " + english.List(working) + " " + plural(len(working), "waits", "wait") + " for " + plural(len(stopped), "it", "them")
	}
	v := &c.Verdict
	v.State = StateUnfinished
	switch {
	case len(stopped) == 0:
		v.Message = fmt.Sprintf("%s is in progress on %s%s. Let it finish.", title, english.List(working), at)
		if off := names(c.votersIn(Unreached)); len(off) > 0 {
			v.Message += fmt.Sprintf(" If it waits for %s, power %s on, if %s off.", english.List(off), plural(len(off), "it", "them"), plural(len(off), "it is", "they are"))
		}
		c.step(DoWatch, "", "")
	case damaged:
		v.Message = fmt.Sprintf("%s on %s cannot be read, so it cannot be resumed. Inspect its directory, and move it away.", title, where)
		for _, r := range c.Runs {
			if r.ID() == id && r.State == runDamaged {
				dir := hint.Path(node.DefaultRuns + "/" + r.Name)
				c.step(DoOn, r.Node, "ls -lR "+dir)
				c.step(DoOn, r.Node, "mv -n "+dir+" /root/")
			}
		}
	case committed:
		v.Message = fmt.Sprintf("%s stopped on %s%s. It can no longer be rolled back: finish it.", title, where, at)
		c.step(DoResume, "", id)
	case back:
		v.Message = fmt.Sprintf("%s stopped on %s%s. It was rolling back: finish the rollback.", title, where, at)
		c.step(DoRollback, "", id)
	case staging: // resume would cancel it, too, because no process makes the other nodes wait
		v.Message = fmt.Sprintf("%s stopped on %s%s. No etcd was stopped yet: cancel it, and run it again.", title, where, at)
		c.step(DoRollback, "", id)
	default:
		v.Message = fmt.Sprintf("%s stopped on %s%s. Finish it, or roll it back.", title, where, at)
		c.step(DoResume, "", id)
		c.step(DoRollback, "", id)
	}
	return true
}

// unseen is the verdict if no node sent a useful report.
func (c *ControlPlane) unseen() bool {
	v := &c.Verdict
	var reports, seen int
	for _, n := range c.Nodes {
		if n.Report != nil {
			reports++
			if n.State != Unseen {
				seen++
			}
		}
	}
	switch {
	case reports == 0 && c.apart && len(c.Nodes) > 0:
		c.clientsOnly()
	case reports == 0 && c.Kubernetes != nil && c.Kubernetes.emptied:
		v.State = StateLost
		v.Message = "The API server answers, but its cluster has neither a control-plane node nor a kubeadm configuration: the data may be lost. Connect to the nodes over ssh."
		c.step(DoAsk, "", "")
	case reports == 0 && c.Kubernetes != nil && c.Kubernetes.outside:
		v.State = StateUnknown
		v.Message = "The API server answers, but does not run on a node of the cluster: connect to its machines over ssh."
		c.step(DoAsk, "", "")
	case reports == 0 && len(c.newMachines()) > 0:
		c.onlyNewMachines()
	case reports == 0:
		v.State = StateUnknown
		v.Message = "No node answered"
		if c.noAnswers != nil {
			v.Message += ": " + c.noAnswers.Error()
		}
		v.Message += "."
	case seen == 0:
		v.State = StateUnknown
		v.Message = "The diagnosis needs root privileges: log in as root, or add --ssh-sudo."
	default:
		return false
	}
	return true
}

// memberless is the verdict if no node knows the members of the cluster.
func (c *ControlPlane) memberless() bool {
	if c.Verdict.Voters > 0 {
		return false
	}
	if !slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil && !n.isNew() }) {
		c.onlyNewMachines()
		return true
	}
	c.Verdict.State = StateDown
	c.Verdict.Message = "etcd is down, and its members are unknown."
	c.step(DoPlan, "", c.BestSnapshot())
	return true
}

// votersIn returns the voters in any of these states.
func (c *ControlPlane) votersIn(states ...State) (nodes []*Node) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Voter() && slices.Contains(states, n.State) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// take removes the nodes for which fits returns true, and returns them.
func take(nodes *[]*Node, fits func(*Node) bool) (taken []*Node) {
	*nodes = slices.DeleteFunc(*nodes, func(n *Node) bool {
		if fits(n) {
			taken = append(taken, n)
			return true
		}
		return false
	})
	return taken
}

func names(nodes []*Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}

func plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

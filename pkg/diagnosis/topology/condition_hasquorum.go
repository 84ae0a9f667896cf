package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

// hasQuorum applies if the cluster has a quorum. It then only needs a restore if the members have different data.
func (c *ControlPlane) hasQuorum() *decision.Decision {
	if !c.quorate() {
		return nil
	}

	d := c.withQuorum()
	d.Say(c.ownEndpointDown())
	return d
}

func (c *ControlPlane) withQuorum() *decision.Decision {
	if a, differ := c.differing(); differ {
		a.Say(c.healthyClause() + ".")
		return a.In(StateDegraded)
	}

	var a advice
	nonMembers := c.nonMembers()
	switch {
	case c.full() != nil:
		a = c.freeSpace(c.full())
	case len(c.abandonedLearners()) > 0: // no other node can join before the learner is removed or promoted
		a.Append(c.clearLearners())
	case c.Verdict.Serving < c.Verdict.Voters:
		a = c.repair("")
		a.AppendNew(c.bringBack(nonMembers))
		a.Append(c.keepOff())
	case len(nonMembers) > 0, len(c.offNonMembers()) > 0, len(c.reinstalled()) > 0, len(c.hiddenNonMembers()) > 0:
		a.Append(c.findOut(c.hiddenNonMembers()), c.bringBack(nonMembers))
		for _, n := range c.reinstalled() {
			a.Append(c.joinWithKubeadm(n))
		}
		a.Append(c.keepOff())
	case len(c.staleServers()) > 0:
		a.Append(c.restartStale())
	case slices.ContainsFunc(c.Findings, c.isProblem):
		return c.fixProblems()
	default:
		return c.allWell()
	}
	a.Say(c.healthyClause() + ": no restore needed.")
	return a.In(StateDegraded)
}

// allWell returns the decision for a control plane without a finding. It is only healthy with a proof.
func (c *ControlPlane) allWell() *decision.Decision {
	a := saying(c.healthyClause()+".", c.knownFromKubernetes())
	if slow := c.slowDisks(); len(slow.Steps) > 0 {
		a.Append(slow)
		return a.In(StateDegraded)
	}
	if unproven, applies := c.withoutProof(); applies {
		unproven.Append(a)
		unproven.Say(c.neverWritten())
		return unproven.In(StateUnknown)
	}

	a.Append(c.uncompared())
	a.Say(c.versionSentences(), c.readinessUnknown(), c.cacheUnknown(), c.pressureSentence(), c.neverWritten())
	if c.Verdict.Voters == 2 {
		a.Say("With two members, the loss of either one stops the cluster: add a third one soon.")
	}

	a.Then(decision.Save{})
	return a.In(StateHealthy)
}

// healthyClause counts the members of a cluster with a quorum.
func (c *ControlPlane) healthyClause() string {
	v := &c.Verdict
	if v.Serving < v.Quorum {
		return fmt.Sprintf("%d of %d members %s known to be healthy, with a leader, so there is a quorum", v.Serving, v.Voters, english.PluralWord(v.Serving, "is", "are"))
	}
	return fmt.Sprintf("%d of %d members healthy", v.Serving, v.Voters)
}

// neverWritten returns a sentence if the serving members have never stored a key, or "".
func (c *ControlPlane) neverWritten() string {
	if c.served() != firstRevision {
		return ""
	}
	return " But etcd has never stored a key. If it had data, all members have lost it." + c.SearchResult()
}

// quorate reports whether the nodes that answer prove that the cluster has a quorum.
func (c *ControlPlane) quorate() bool {
	return c.Verdict.Voters > 0 && (c.Verdict.Serving >= c.Verdict.Quorum || c.follows())
}

// freeSpace returns the advice that frees space in the databases of all serving members.
func (c *ControlPlane) freeSpace(full *Report) advice {
	problem := "etcd refuses all writes, because the database is full" + full.usage() + "."
	if ask := c.findOut(c.uninspectedMembers()); len(ask.Steps) > 0 {
		a := saying(problem, "Each member has to be defragmented, because one full database raises the alarm again.")
		a.Append(ask)
		return a
	}

	compact := "compact --physical " + strconv.FormatInt(full.Revision(), 10) // otherwise the pages are not free yet
	byHand := taking(do(decision.Etcdctl{Args: compact}))
	byHand.On(defragment(), names(c.toDefragment())...)
	byHand.Add(disarmByHand())

	a := taking(c.compaction(true, byHand.Steps)...)
	a.Say(problem, "Compact it, defragment it, and disarm the alarm.")
	return a
}

// defragment returns the action for one member. With --cluster, a member that is down would delay the others.
func defragment() decision.Action { return decision.Etcdctl{Args: "defrag"} }

// toDefragment returns the members that serve. The leader comes last.
func (c *ControlPlane) toDefragment() []*Node {
	members := c.where(func(n *Node) bool { return n.Member != nil && (n.State == Serving || c.servesElsewhere(n)) })
	leads := func(n *Node) int { return oneIf(n.Report != nil && n.Report.Health.IsLeader) }
	slices.SortStableFunc(members, func(a, b *Node) int { return cmp.Compare(leads(a), leads(b)) })
	return members
}

// compaction returns the step with which recover frees space. Unless it may change each serving member, the commands remain.
func (c *ControlPlane) compaction(full bool, byHand []step) []step {
	members := c.toDefragment()
	if slices.ContainsFunc(members, func(n *Node) bool { return n.Report == nil || n.Excluded }) {
		return byHand
	}
	return []step{{Do: decision.Compact{Members: names(members), Full: full}, Otherwise: byHand}}
}

// uninspectedMembers returns the members that may be running, and that neither a report nor Kubernetes describes. It omits
// members without a Node, because their kubelets cannot register while etcd refuses writes.
func (c *ControlPlane) uninspectedMembers() []*Node {
	return c.where(func(n *Node) bool {
		unasked := n.State == NotAsked && !c.servesElsewhere(n) && !c.unstarted(n) && !c.stale(n)
		return n.Member != nil && !n.Excluded && (unasked || n.State == NoReport)
	})
}

// isNearlyFull reports whether a serving member is close to its quota. People get there by disarming the alarm without a compaction.
func (c *ControlPlane) isNearlyFull() bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.State == Serving && n.Report.Data.QuotaUse > safety.NearlyFull })
}

// full returns the report of the serving member with the fullest database, if etcd refuses writes. Otherwise it returns nil.
func (c *ControlPlane) full() (fullest *Report) {
	for _, n := range c.votersIn(Serving) {
		if r := n.Report; r.full() && (fullest == nil || r.Data.QuotaUse > fullest.Data.QuotaUse) {
			fullest = r
		}
	}
	return fullest
}

// follows reports whether the leader that a member reports proves a quorum, although too few members
// answered. This is the case if enough other members may be running, because a leader without a quorum
// steps down within seconds.
func (c *ControlPlane) follows() bool {
	leaders := map[string]bool{}
	for _, n := range c.votersIn(Serving) {
		leaders[n.Report.Health.Leader] = true
	}
	return len(leaders) == 1 && len(c.serving())+len(c.mayServe(true)) >= c.Verdict.Quorum
}

// servesElsewhere reports whether the node has a member that was not asked, but is ready according to
// Kubernetes.
func (c *ControlPlane) servesElsewhere(n *Node) bool {
	return n.State == NotAsked && n.Member != nil && c.readyInKubernetes(n)
}

// servingElsewhere returns the voters for which servesElsewhere is true.
func (c *ControlPlane) servingElsewhere() []*Node {
	return only(c.votersIn(NotAsked), c.servesElsewhere)
}

// readyInKubernetes reports whether the node and its etcd pod are ready according to Kubernetes. If a
// node fails, Kubernetes still reports it as ready for 40 seconds.
func (c *ControlPlane) readyInKubernetes(n *Node) bool {
	return n.Ready != nil && *n.Ready && slices.ContainsFunc(c.Kubernetes.Pods, func(p EtcdPod) bool { return p.Node == n.Name && p.Ready })
}

// isProblem reports whether a finding needs a fix. An excluded node, an API server that did not answer every request, and a
// node that serves but was not asked need none.
func (c *ControlPlane) isProblem(f Finding) bool {
	switch f.Kind {
	case Excluded, KubernetesPartly, patchesDiffer, dataOfOtherCA, underPressure:
		return false
	case DataDirDiffers, staleURL:
		return len(f.steps) > 0
	case NodeNotAsked:
		n := c.Node(f.Node)
		return n == nil || !c.servesElsewhere(n)
	}
	return true
}

// quotedLength is the number of characters of a finding that fit into a verdict.
const quotedLength = 240

// fixFindings returns the advice that fixes the first findings, with a clause for each. If no command can fix them, it
// describes what the user has to decide.
func (c *ControlPlane) fixFindings() (a advice) {
	problems := slices.DeleteFunc(slices.Clone(c.Findings), func(f Finding) bool { return !c.isProblem(f) })
	for _, f := range problems {
		before := len(decision.All(a.Steps))
		switch {
		case before > 1:
		case f.Kind == DataDirDiffers && before > 0: // its steps are the same for every node
		case f.Kind == NodeNotAsked:
			a.Then(decision.Ask{Nodes: []string{f.Node}, Hosts: []string{cmp.Or(c.addressOf(f.Node), f.Node)}})
		default:
			a.AppendNew(f.fix())
		}
		if before == 0 && len(a.Steps) > 0 {
			a.Say(service.AbridgeError(f.Message, quotedLength), f.remedy)
		}
	}
	if len(a.Steps) > 0 {
		return a
	}

	if at := slices.IndexFunc(problems, func(f Finding) bool { return f.Kind == NodeNotReady }); at >= 0 { // it may have started just now
		a = taking(watch())
		a.Say(problems[at].Message)
		return a
	}

	a.Then(decision.Save{})
	if at := slices.IndexFunc(problems, func(f Finding) bool { return f.Kind != versionsDiffer }); at >= 0 { // see versionSentences
		a.Say("Manual action required: " + problems[at].Message + strings.TrimSuffix("; "+problems[at].Resolve, "; "))
	}
	return a
}

// fix returns the advice that fixes a finding.
func (f Finding) fix() advice { return taking(f.steps...) }

// addressOf returns the address of a node in Kubernetes, or "".
func (c *ControlPlane) addressOf(name string) string {
	if c.Kubernetes == nil {
		return ""
	}
	for _, n := range c.Kubernetes.Nodes {
		if n.Name == name && len(n.Addresses) > 0 {
			return n.Addresses[0]
		}
	}
	return ""
}

// nonMembers returns nodes that are not members but can rejoin, because a restore left them out or they
// were removed. Nodes without a manifest of etcd are not included, because rejoin needs one.
func (c *ControlPlane) nonMembers() []*Node {
	canRejoin := []State{Foreign, Stopped, Damaged, NoData, Hanging, NoLeader}
	return c.where(func(n *Node) bool {
		return n.Member == nil && !n.Excluded && slices.Contains(canRejoin, n.State) && !n.Report.cleared()
	})
}

// reinstalled returns nodes that are not members and cannot rejoin, because they have no manifest.
func (c *ControlPlane) reinstalled() []*Node {
	return c.where(func(n *Node) bool { return n.Member == nil && !n.Excluded && n.wiped() })
}

// served returns the highest revision of the serving members.
func (c *ControlPlane) served() (revision int64) {
	for _, n := range c.votersIn(Serving) {
		revision = max(revision, n.Report.Revision())
	}
	return revision
}

// bringBack returns the advice with which these nodes rejoin. If one of them has newer data than the cluster, it saves that data first.
func (c *ControlPlane) bringBack(nonMembers []*Node) advice {
	if len(nonMembers) == 0 {
		return advice{}
	}

	a := c.publishPeerURL() // first, because save refuses an etcd that hangs
	a.Sayf("%s %s: bring %s back with rejoin.", list(nonMembers), english.PluralWord(len(nonMembers), "is not a member", "are not members"), english.PluralWord(len(nonMembers), "it", "them"))
	if best := newest(nonMembers); best.Report.Revision() > c.served() {
		a.Sayf("%s has revision %d, but the serving members only have %d. This can happen after a manual restore.", best.Name, best.Report.Revision(), c.served())
		a.Append(saveFirst(best))
	}
	a.AppendNew(c.rejoin(runningFirst(nonMembers)...))
	return a
}

// runningFirst moves the nodes without a kubelet to the end. A rejoin needs the kubelet, which starts the old etcd. That etcd
// must not find a running peer with which it has a quorum.
func runningFirst(nodes []*Node) []*Node {
	rest := slices.Clone(nodes)
	running := take(&rest, func(n *Node) bool { return n.Report.Kubelet.Running || n.Report.Data.InUse })
	return append(running, rest...)
}

func newest(nodes []*Node) *Node {
	return slices.MaxFunc(nodes, func(a, b *Node) int { return cmp.Compare(a.Report.Revision(), b.Report.Revision()) })
}

// saveFirst returns the advice that saves the data of a node before it rejoins.
func saveFirst(n *Node) advice {
	var a advice
	a.On(decision.KeepCopy{}, n.Name)
	a.Sayf("Save the data of %s first.", n.Name)
	return a
}

// knownFromKubernetes returns a sentence with the members whose state is known only from Kubernetes, or "".
func (c *ControlPlane) knownFromKubernetes() string {
	members := c.servingElsewhere()
	if len(members) == 0 {
		return ""
	}
	return fmt.Sprintf(" The state of %s is known only from Kubernetes: %s not asked.", list(members), english.PluralWord(len(members), "it was", "they were"))
}

// readinessUnknown returns a sentence about the running API servers that could not be asked whether they are ready, or "".
func (c *ControlPlane) readinessUnknown() string {
	nodes := c.reporting(func(r *Report) bool { return r.APIServer.Ready == nil && r.APIServer.ReadyError != "" })
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf(" It is not known whether the API server on %s is ready: %s.", list(nodes), nodes[0].Report.APIServer.ReadyError)
}

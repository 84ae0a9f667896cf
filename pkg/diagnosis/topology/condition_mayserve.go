package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// A node that could not be asked is hidden. Its etcd may be serving, stopped or destroyed. The verdict
// has to be true in all three cases, and no step may do harm in any of them.

// hidden reports whether it is unknown if the etcd on the node serves.
func (c *ControlPlane) hidden(n *Node) bool {
	switch n.State {
	case Unreached, NoReport, Unseen, NoAnswer:
		return true
	case NotAsked:
		return !c.unstarted(n)
	}
	return false
}

// hiddenNodes returns the hidden nodes, or only the voters among them.
func (c *ControlPlane) hiddenNodes(voters bool) []*Node {
	return c.where(func(n *Node) bool { return c.hidden(n) && (n.Voter() || !voters) })
}

// mayServe returns the nodes whose etcd may serve although it did not answer: the hidden nodes, and those
// whose etcd runs and timed out. If voters is true, it returns only voters.
func (c *ControlPlane) mayServe(voters bool) []*Node {
	return c.where(func(n *Node) bool {
		hangs := n.State == Hanging && !n.stuck() && !n.Report.distrusted()
		return (c.hidden(n) || hangs) && (n.Voter() || !voters)
	})
}

// elsewhere returns the evidence that etcd serves with members that were not asked: a member has a
// leader without a quorum among the nodes that answer, or an API server can read from etcd. It returns
// "" if there is no such evidence, or if the serving members are a quorum.
func (c *ControlPlane) elsewhere() string {
	if c.Verdict.Voters == 0 || len(c.serving()) >= c.Verdict.Quorum || len(c.mayServe(false)) == 0 {
		return ""
	}

	if followers := c.serving(); len(followers) > 0 {
		return fmt.Sprintf("%s %s a leader", notation.List(followers), english.PluralWord(len(followers), "has", "have"))
	}

	seen := slices.ContainsFunc(c.Nodes, func(n Node) bool { // by an API server; a learner does not serve one
		isLearner := n.Member != nil && n.Member.Learner
		return n.Report != nil && n.Report.Health.Serves && !isLearner
	})
	if c.Kubernetes != nil && !c.Kubernetes.Unproven && !c.Kubernetes.Emptied && !seen { // else the API server uses that etcd, regardless of its data
		return "an API server answers"
	}
	return ""
}

// undetermined applies if hidden nodes may serve the cluster or have its data, while the nodes
// that answer do not. A running node can even serve a cluster that was restored without the other
// nodes, and the other nodes do not know about it.
func (c *ControlPlane) undetermined() *decision.Decision {
	if others := c.runningOthers(); len(others) > 0 {
		return c.findOutAboutOthers(others).In(StateUnknown)
	}

	anew := reportingIn(c.emptied(), (*Report).anew)
	deletedByQuorum := len(anew) < len(c.emptied())
	if c.quorate() || deletedByQuorum {
		return nil
	}

	var a advice
	if sign := c.elsewhere(); sign != "" {
		nodes := c.mayServe(false)
		a.Sayf("%s, so etcd must be up on %s.", strings.ToUpper(sign[:1])+sign[1:], anyOf(nodes))
		a.Append(c.findOut(nodes))
		return a.In(StateUnknown)
	}

	allAnswer := c.lastRestored() != nil && len(c.hiddenNodes(true)) == 0 // so an etcd on another node serves another cluster
	if len(c.unasked()) > 0 && !allAnswer {
		nodes := c.hiddenNodes(false)
		a.Say(emptySentence(anew, nodes))
		a.Append(c.findOut(nodes))
		switch cut := c.cutOffFrom(nodes); {
		case len(anew) > 0:
		case len(cut) > 0:
			a.Reasons = slices.Insert(a.Reasons, 0, cutOffSentence(cut, nodes))
			return a.In(StateDown)
		default:
			a.Say("It is not known whether etcd is up.")
		}
		return a.In(StateUnknown)
	}

	voters := len(anew) == 0 && c.Verdict.Voters > 0 // else the cluster may have had other members
	nodes := slices.DeleteFunc(existing(c.mayServe(voters)), func(n *Node) bool { return n.State == Hanging && n.Report.IsCutOff() })
	hidden := existing(c.hiddenNodes(voters))
	tooFew := len(anew) == 0 && len(nodes) < c.Verdict.Quorum
	if len(hidden) == 0 || tooFew {
		return nil
	}

	a.Say(emptySentence(anew, nodes))
	a.Append(start(slices.DeleteFunc(c.votersIn(Stopped), func(n *Node) bool { return n.Report.cleared() })...))
	a.Append(c.findOut(nodes))

	state := StateUnknown
	switch cut := c.cutOffFrom(hidden); {
	case len(anew) > 0:
	case len(cut) > 0:
		state = StateDown
		a.Reasons = slices.Insert(a.Reasons, 0, cutOffSentence(cut, hidden))
	default:
		a.Sayf("The quorum is lost, unless %s still %s it.", list(nodes), english.PluralWord(len(nodes), "has", "have"))
	}
	return c.restoreIfGone(a, hidden, state).In(state)
}

func cutOffSentence(cut, hidden []*Node) string {
	return fmt.Sprintf("%s cannot connect to %s, so %s no quorum.", list(cut), list(hidden), english.PluralWord(len(cut), "it has", "they have"))
}

// emptySentence returns a sentence about the nodes that have started an empty cluster while others may serve, or "".
func emptySentence(anew, mayServe []*Node) string {
	if len(anew) == 0 {
		return ""
	}
	return fmt.Sprintf("%s %s an empty cluster, but %s may have the data.", list(anew), english.PluralWord(len(anew), "serves", "serve"), anyOf(mayServe))
}

// restoreIfGone returns advice that ends with a restore, for the case that hidden nodes never come back.
func (c *ControlPlane) restoreIfGone(a advice, hidden []*Node, state string) advice {
	gone := list(hidden) + " " + english.PluralWord(len(hidden), "is", "are") + " gone permanently, with " + english.PluralWord(len(hidden), "its disk", "their disks")
	s := c.Salvage()

	outcome := "a restore may lose writes"
	switch {
	case s == nil:
		outcome = strings.Join(c.sourceClauses(nil), "; ")
	case s.Complete, s.Provable && !s.Damaged:
		outcome = "a restore loses no write, unless it finds damage"
	}
	a.Sayf("Without %s, %s.", list(hidden), outcome)
	return c.thenRestore(restoring{state: state, onlyIf: "only if " + gone, earlier: a}, s)
}

// findOutAboutOthers returns the advice for the nodes of runningOthers.
func (c *ControlPlane) findOutAboutOthers(others []*Node) (a advice) {
	a.Sayf("An etcd with the data of another cluster runs on %s, and it is not known whether it serves clients.", list(others))
	a.Append(findWhyMute(others), c.findOut(c.unasked()), c.stopWaiting(others))
	return a
}

// runningOthers returns the nodes on which an etcd with the data of another cluster runs and does not
// answer. It may serve: an etcd that is started on other nodes would then be a second cluster. The
// result is empty if the last restore left these nodes out, or if a known cluster serves.
func (c *ControlPlane) runningOthers() []*Node {
	if c.lastRestored() != nil {
		return nil
	}
	if !c.quorate() && len(c.sides())+len(c.emptied()) > 0 {
		return nil
	}

	return c.where(func(n *Node) bool {
		separate := n.State == Foreign && (n.Report.Data.ClusterID != c.ClusterID || n.Report.solitary())
		if !separate || n.Excluded || !n.Report.Data.InUse {
			return false
		}
		hasCause := n.Report.distrusted() || n.Report.Data.ShortLog || n.Report.justRestored()
		return !n.Report.etcd().IsKnown() && !hasCause && c.mayHaveQuorum(n.Report)
	})
}

// stopWaiting returns the advice that keeps hanging members of another cluster from finding their quorum next to the one that serves.
func (c *ControlPlane) stopWaiting(others []*Node) (a advice) {
	if !c.servesWithoutHidden() || c.inPods() || len(c.unasked()) > 0 {
		return a
	}
	var stop advice
	for _, n := range others {
		stop.Append(n.stopByHand())
	}
	stop.Add(lookAgain())
	a.OnlyIf("only if its log shows that etcd cannot reach its peers: stop it before you repair the network, to avoid a split brain", stop)
	return a
}

// findOut returns the advice after which these hidden nodes can be asked.
func (c *ControlPlane) findOut(nodes []*Node) advice {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool {
		maybeAskedElsewhere := n.State == NotAsked && c.wereAsked()
		return c.isLeftOut(n) || maybeAskedElsewhere
	})
	on := c.elsewhere() != "" && !c.quorate() // some of the nodes at whose address nothing answers must be running
	otherCA := take(&nodes, func(n *Node) bool { return n.State == NoAnswer && n.Report.Health.OtherCA })
	mute := take(&nodes, func(n *Node) bool { return n.State == NoAnswer || n.State == Hanging })
	silent := existing(take(&nodes, func(n *Node) bool { return n.State == Unreached && !on }))
	unasked := take(&nodes, func(n *Node) bool { return n.State == NotAsked })
	podless := take(&nodes, func(n *Node) bool { return n.podless })

	a := c.restartForCA(otherCA)
	a.Append(findWhyMute(mute))
	if len(nodes) > 0 {
		a.On(decision.Login{}, names(nodes)...)
		a.Sayf("%s could not be asked, so the state of etcd there is unknown: fix that first.", list(nodes))
		if last := c.lastRestored(); last != nil && slices.ContainsFunc(nodes, func(n *Node) bool { return n.Member == nil }) {
			a.Sayf("Nodes that were excluded from restore %s may still serve the old data.", last.Decision)
		}
	}

	a.Append(c.askToo(unasked))
	if len(podless) > 0 {
		a.Append(c.askOverSSH(podless))
		a.Sayf("No helper pod starts on %s, so the state of etcd there is unknown: connect over ssh.", list(podless))
	}

	// A node without a complete report may know that a restore has left the silent nodes out. A hanging etcd may wait for them.
	askFirst := len(otherCA)+len(nodes)+len(unasked)+len(podless) > 0 || slices.ContainsFunc(mute, func(n *Node) bool { return n.State == NoAnswer })
	switch {
	case len(silent) > 0 && (!askFirst || c.quorate()):
		a.Append(c.powerOn(silent))
	case len(nodes) > 0:
		a.Add(lookAgain())
	}
	return a
}

// findWhyMute returns the advice that shows why running etcds do not answer, with one sentence for each cause.
func findWhyMute(nodes []*Node) (a advice) {
	for _, n := range nodes {
		switch {
		case n.Report.Etcd.Error != "":
			a.Append(forNode(n.Name, n.Report.restoreManifest()...))
		case n.Report.whyStopped().explainsHanging():
			a.Append(forNode(n.Name, n.Report.start()...))
		default:
			a.Append(showLogs(n))
		}
	}
	if !a.Only(decision.Is[decision.ShowLog]) {
		a.Add(lookAgain())
	}

	for left := slices.Clone(nodes); len(left) > 0; {
		first := left[0]
		same := take(&left, func(n *Node) bool { return n.whyMute("") == first.whyMute("") })
		a.Say(first.whyMute(list(same)))
	}
	return a
}

// whyMute returns the sentence for a running etcd that does not answer. where names its node, and those with the same cause.
func (n *Node) whyMute(where string) string {
	r := n.Report
	switch {
	case r.Etcd.Error != "":
		return "etcd on " + where + " does not answer, and no longer has a manifest: put the manifest back."
	case r.whyStopped().explainsHanging():
		return "On " + where + ", " + r.causeClause(r.whyStopped()) + "."
	case n.State == NoAnswer:
		return "etcd on " + where + " is running, but could not be asked: " + r.etcd().Why() + "."
	}
	return "etcd on " + where + " is running, but does not answer: " + r.etcd().Why() + "."
}

// unasked returns the hidden nodes that may be running. A restore does not leave them out before they
// were asked.
func (c *ControlPlane) unasked() []*Node {
	return slices.DeleteFunc(c.hiddenNodes(false), func(n *Node) bool { return n.State == Unreached || n.Excluded })
}

// unreached returns the nodes at whose addresses nothing answers, and that may be powered on.
func (c *ControlPlane) unreached() []*Node {
	return slices.DeleteFunc(c.hiddenNodes(false), func(n *Node) bool { return n.State != Unreached || n.Excluded || c.isLeftOut(n) })
}

// isLeftOut reports whether a node that does not answer may be one that the last restore left out. Such
// a node must not start.
func (c *ControlPlane) isLeftOut(n *Node) bool {
	last := c.lastRestored()
	if last != nil && len(last.LeftOut) == 0 && !c.knowsMembers() { // it may be a member with the only data
		return false
	}
	mayBeRestored := last != nil || len(c.unreadRuns()) > 0
	return n.Member == nil && n.State == Unreached && mayBeRestored
}

// hiddenNonMembers returns the hidden nodes that are not members and are not known to have old data.
func (c *ControlPlane) hiddenNonMembers() []*Node {
	off := c.offNonMembers()
	return slices.DeleteFunc(c.hiddenNodes(false), func(n *Node) bool {
		accountedFor := n.Member != nil || n.Excluded || n.State == NotAsked
		return accountedFor || c.isLeftOut(n) || slices.Contains(off, n.Name)
	})
}

// wereAsked reports whether the members without a node may all be on machines that were asked at other
// addresses and did not send a report.
func (c *ControlPlane) wereAsked() bool {
	var members, machines int
	sameAddresses := len(c.unmatchedSilentNodes()) == 0 && slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil })
	for _, n := range c.Nodes {
		switch {
		case n.Member != nil && n.Host == "":
			members++
		case n.bare && sameAddresses: // it would have the address of its member
		case n.Member == nil && n.Host != "" && n.Report == nil:
			machines++
		}
	}
	return members > 0 && machines >= members
}

// whereabouts returns the address of a node, or its name if the address is not known.
func (c *ControlPlane) whereabouts(n *Node) string {
	if n.Member != nil {
		if host := address(n.Member); host != "" {
			return host
		}
	}
	return cmp.Or(c.addressOf(n.Name), n.Name)
}

// powerOn returns the advice for nodes at whose address nothing answers.
func (c *ControlPlane) powerOn(silent []*Node) (a advice) {
	is := english.PluralWord(len(silent), "it is", "they are")
	it := english.PluralWord(len(silent), "it", "them")
	text := fmt.Sprintf("%s %s not answer: power %s on, if %s off", list(silent), english.PluralWord(len(silent), "does", "do"), it, is)

	// As long as another member answers, an etcd on an empty disk takes over the vote of the old one, without its writes.
	if c.Verdict.Serving < c.Verdict.Quorum {
		a.Add(task("power on " + list(silent) + " with " + english.PluralWord(len(silent), "its old disk", "their old disks") + ", if " + is + " off, then"))
		a.Add(lookAgain())
		a.Say(text+".", "Do not start etcd there on new disks: that would silently lose writes.")
		return a
	}

	a.Add(task("power on " + list(silent) + ", if " + is + " off, then"))
	a.Add(lookAgain())
	removable := slices.DeleteFunc(slices.Clone(silent), func(n *Node) bool { return n.Member == nil || c.readyInKubernetes(n) })
	if len(removable) == 0 {
		a.Say(text + ".")
		return a
	}
	a.Append(removeIfGone(removable))
	a.Sayf("%s; or if %s gone permanently, remove %s.", text, is, it)
	return a
}

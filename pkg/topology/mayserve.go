package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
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
func (c *ControlPlane) hiddenNodes(voters bool) (nodes []*Node) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; c.hidden(n) && (n.Voter() || !voters) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// mayServe returns the nodes whose etcd may serve although it did not answer: the hidden nodes, and those
// whose etcd runs and timed out. If voters is true, it returns only voters.
func (c *ControlPlane) mayServe(voters bool) (nodes []*Node) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		hangs := func() bool { return n.State == Hanging && !n.stuck() && !n.Report.distrusted() }
		selected := n.Voter() || !voters
		if (c.hidden(n) || hangs()) && selected {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// elsewhere returns the evidence that etcd serves with members that were not asked: a member has a
// leader without a quorum among the nodes that answer, or an API server can read from etcd. It returns
// "" if there is no such evidence, or if the serving members are a quorum.
func (c *ControlPlane) elsewhere() string {
	if c.Verdict.Voters == 0 || len(c.serving()) >= c.Verdict.Quorum || len(c.mayServe(false)) == 0 {
		return ""
	}
	if followers := c.serving(); len(followers) > 0 {
		return fmt.Sprintf("%s %s a leader", english.List(followers), plural(len(followers), "has", "have"))
	}
	seen := slices.ContainsFunc(c.Nodes, func(n Node) bool { // by an API server; a learner does not serve one
		isLearner := n.Member != nil && n.Member.Learner
		return n.Report != nil && n.Report.Health.Serves && !isLearner
	})
	if c.Kubernetes != nil && !c.Kubernetes.Unproven && !c.Kubernetes.emptied && !seen { // else the API server uses that etcd, regardless of its data
		return "an API server answers"
	}
	return ""
}

// undetermined is the verdict if hidden nodes may serve the cluster or have its data, while the nodes
// that answer do not. A running node can even serve a cluster that was restored without the other
// nodes, and the other nodes do not know about it.
func (c *ControlPlane) undetermined() bool {
	v := &c.Verdict
	sign := c.elsewhere()
	unasked := c.unasked()
	if c.lastRestored() != nil && len(c.hiddenNodes(true)) == 0 { // all members answer, so an etcd on another node serves another cluster
		unasked = nil
	}
	anew := slices.DeleteFunc(c.emptied(), func(n *Node) bool { return !n.Report.anew() })
	voters := len(anew) == 0 && v.Voters > 0 // else the cluster may have had other members
	nodes := existing(c.mayServe(voters))
	hidden := existing(c.hiddenNodes(voters))
	if others := c.runningOthers(); len(others) > 0 {
		v.State = StateUnknown
		v.Message = fmt.Sprintf("An etcd with the data of another cluster runs on %s, and it is not known whether it serves clients.", english.List(names(others)))
		for _, n := range others {
			v.Message += c.findWhyMute(n)
		}
		v.Message += c.findOut(c.unasked())
		c.stopWaiting(others)
		return true
	}
	switch {
	case c.quorate():
		return false
	case len(anew) < len(c.emptied()): // a quorum has deleted the data
		return false
	case sign != "":
		nodes = c.mayServe(false)
	case len(unasked) > 0:
		nodes = c.hiddenNodes(false)
	case len(hidden) == 0:
		return false
	case len(anew) == 0 && len(nodes) < v.Quorum:
		return false
	}
	v.State = StateUnknown
	where := strings.Replace(english.List(names(nodes)), " and ", " or ", 1)
	switch {
	case sign != "":
		v.Message = fmt.Sprintf("%s, so etcd must be up on %s.", strings.ToUpper(sign[:1])+sign[1:], where)
	case len(anew) > 0:
		v.Message = fmt.Sprintf("%s %s an empty cluster, but %s may have the data.", english.List(names(anew)), plural(len(anew), "serves", "serve"), where)
	default:
		v.Message = "It is not known whether etcd is up."
	}
	if sign != "" || len(unasked) > 0 {
		v.Message += c.findOut(nodes)
		return true
	}
	for _, n := range c.votersIn(Stopped) {
		if !n.Report.cleared() {
			c.start(n)
		}
	}
	v.Message += c.findOut(nodes)
	gone := english.List(names(hidden)) + " " + plural(len(hidden), "is", "are") + " gone permanently, with " + plural(len(hidden), "its disk", "their disks")
	v.Salvage = c.Salvage()
	rest := c.restore("only if " + gone)
	if v.Salvage != nil {
		rest = []string{c.salvageClause()}
	}
	v.Message += " If " + gone + ": " + strings.Join(rest, "; ") + "."
	return true
}

// runningOthers returns the nodes on which an etcd with the data of another cluster runs and does not
// answer. It may serve: an etcd that is started on other nodes would then be a second cluster. The
// result is empty if the last restore left these nodes out, or if a known cluster serves.
func (c *ControlPlane) runningOthers() (nodes []*Node) {
	if c.lastRestored() != nil {
		return nil
	}
	if !c.quorate() && len(c.sides())+len(c.emptied()) > 0 {
		return nil
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		unexplained := func() bool {
			hasCause := n.Report.distrusted() || n.Report.Data.ShortLog || n.Report.justRestored()
			return !n.Report.etcd().IsKnown() && !hasCause && c.mayHaveQuorum(n.Report)
		}
		separate := n.State == Foreign && (n.Report.Data.ClusterID != c.ClusterID || n.Report.solitary())
		if separate && !n.Excluded && n.Report.Data.InUse && unexplained() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// stopWaiting adds the steps that keep hanging members of another cluster from finding their quorum next to the one that serves.
func (c *ControlPlane) stopWaiting(others []*Node) {
	if !c.servesWithoutHidden() || c.inPods() || len(c.unasked()) > 0 {
		return
	}
	c.step(DoNote, "", "only if its log shows that etcd cannot reach its peers: stop it before you repair the network, to avoid a split brain")
	for _, n := range others {
		c.step(DoOn, n.Name, n.Report.stopEtcd())
	}
	c.step(DoStatus, "", "")
}

// findOut adds the steps after which these hidden nodes can be asked, and returns a description.
func (c *ControlPlane) findOut(nodes []*Node) (text string) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool {
		maybeAskedElsewhere := n.State == NotAsked && c.wereAsked()
		return c.isLeftOut(n) || maybeAskedElsewhere
	})
	on := c.elsewhere() != "" && !c.quorate() // some of the nodes at whose address nothing answers must be running
	otherCA := take(&nodes, func(n *Node) bool { return n.State == NoAnswer && n.Report.Health.OtherCA })
	mute := take(&nodes, func(n *Node) bool { return n.State == NoAnswer || n.State == Hanging })
	silent := take(&nodes, func(n *Node) bool { return n.State == Unreached && !on })
	unasked := take(&nodes, func(n *Node) bool { return n.State == NotAsked })
	podless := take(&nodes, func(n *Node) bool { return n.podless })
	// A node without a complete report may know that a restore has left the silent nodes out. A hanging etcd may wait for them.
	askFirst := len(otherCA)+len(nodes)+len(unasked)+len(podless) > 0 || slices.ContainsFunc(mute, func(n *Node) bool { return n.State == NoAnswer })
	text = c.restartForCA(otherCA)
	for _, n := range mute {
		text += c.findWhyMute(n)
	}
	if len(nodes) > 0 {
		for _, n := range nodes {
			c.step(DoLogin, n.Name, "")
		}
		text += fmt.Sprintf(" %s could not be asked, so the state of etcd there is unknown: fix that first.", english.List(names(nodes)))
		if last := c.lastRestored(); last != nil && slices.ContainsFunc(nodes, func(n *Node) bool { return n.Member == nil }) {
			text += " Nodes that were excluded from restore " + last.Decision + " may still serve the old data."
		}
	}
	if len(unasked) > 0 {
		text += " " + c.askToo(unasked)
	}
	if len(podless) > 0 {
		var addresses []string
		for _, n := range podless {
			addresses = append(addresses, c.whereabouts(n))
		}
		c.step(DoAsk, strings.Join(names(podless), " "), strings.Join(addresses, " "))
		text += fmt.Sprintf(" No helper pod starts on %s, so the state of etcd there is unknown: connect over ssh.", english.List(names(podless)))
	}
	switch {
	case len(silent) > 0 && (!askFirst || c.quorate()):
		text += c.powerOn(silent)
	case len(nodes) > 0:
		c.step(DoStatus, "", "")
	}
	return text
}

// findWhyMute adds the step that shows why a running etcd does not answer, and returns a description.
func (c *ControlPlane) findWhyMute(n *Node) string {
	why := n.Report.etcd().Why()
	switch {
	case n.Report.Etcd.Error != "":
		c.seekManifest(n)
		c.step(DoStatus, "", "")
		return fmt.Sprintf(" etcd on %s does not answer, and no longer has a manifest: put the manifest back.", n.Name)
	case n.State == NoAnswer:
		c.step(DoOn, n.Name, n.Report.logs("etcd"))
		return fmt.Sprintf(" etcd on %s is running, but could not be asked: %s.", n.Name, why)
	}
	c.step(DoOn, n.Name, n.Report.logs("etcd"))
	return fmt.Sprintf(" etcd on %s is running, but does not answer: %s.", n.Name, why)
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
// a node is only powered on to rejoin.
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

// powerOn adds the steps for nodes at whose address nothing answers, and returns a description.
func (c *ControlPlane) powerOn(silent []*Node) string {
	is := plural(len(silent), "it is", "they are")
	it := plural(len(silent), "it", "them")
	disks := ""
	if c.Verdict.Serving < c.Verdict.Quorum { // with new disks they would serve again, without the last writes
		disks = " with " + plural(len(silent), "its old disk", "their old disks")
	}
	c.step(DoNote, "", "power on "+english.List(names(silent))+disks+", if "+is+" off, then")
	c.step(DoStatus, "", "")
	text := fmt.Sprintf(" %s %s not answer: power %s on, if %s off", english.List(names(silent)), plural(len(silent), "does", "do"), it, is)
	if c.Verdict.Serving < c.Verdict.Quorum { // some of them may be running
		return text + newDisks(silent) + "."
	}
	removable := slices.DeleteFunc(slices.Clone(silent), func(n *Node) bool { return n.Member == nil || c.readyInKubernetes(n) })
	if len(removable) == 0 {
		return text + "."
	}
	c.step(DoNote, "", "only if "+english.List(names(removable))+" "+plural(len(removable), "is", "are")+" gone permanently")
	for _, n := range removable {
		c.step(DoRemove, n.Name, n.Member.ID)
	}
	return fmt.Sprintf("%s; or if %s gone permanently, remove %s.", text, is, it)
}

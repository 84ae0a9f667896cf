package topology

import (
	"cmp"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// repair returns the advice for members that do not serve while the other members have a quorum. Its first sentence begins with lead,
// or with the cause if lead is "".
func (c *ControlPlane) repair(lead string) advice {
	cleared := func(n *Node) bool { return n.Report.cleared() }
	stopped := slices.DeleteFunc(c.keptIn(Stopped), cleared)
	lost := slices.DeleteFunc(c.keptIn(NoData, Damaged, Foreign, NoEtcd), cleared)
	lost = append(lost, take(&stopped, func(n *Node) bool { return n.Report.rejected() || n.Report.wentBack() })...)
	hanging := c.keptIn(Hanging)
	lost = append(lost, take(&hanging, (*Node).stuck)...)
	lost = append(lost, take(&hanging, c.refusesLeader)...)

	a := c.replaceLost(lost)
	a.Append(startAgain(stopped))
	if len(stopped) > 0 && len(a.Steps) == 0 { // their kubelets start them
		a.Append(taking(watch()))
	}
	a = c.inSentences(inOneSentence(lead, a))
	a.Append(c.restartHanging(hanging))

	if odd := c.keptIn(NoLeader); len(odd) > 0 {
		a.Append(showLogs(odd...))
		a.Sayf("%s %s not participating in the cluster.", list(odd), english.PluralWord(len(odd), "is", "are"))
	}
	if closed := c.keptIn(Unread); len(closed) > 0 {
		a.Append(inspect(closed))
		a.Sayf("The data of %s cannot be read: find out why.", list(closed))
	}
	for _, n := range c.keptIn(Bare, Stopped, NoData, Damaged, Foreign, NoEtcd) {
		if n.State == Bare || cleared(n) {
			a.Append(c.joinWithKubeadm(n))
		}
	}

	a.Append(c.startFirst(c.neverStarted()))

	unknown := slices.DeleteFunc(c.mayServe(true), func(n *Node) bool { return c.servesElsewhere(n) || c.refusesLeader(n) })
	a.Append(c.findOut(append(c.hiddenNonMembers(), unknown...)))
	a.Append(c.removeExcluded())
	return a
}

// removeExcluded returns the advice for failed members that the user has excluded. They still count for the quorum.
func (c *ControlPlane) removeExcluded() advice {
	failed := c.votersIn(Bare, Stopped, NoData, Damaged, Foreign, NoEtcd, NoLeader, Hanging, Unread)
	failed = append(failed, only(c.votersIn(NotAsked), c.unstarted)...)
	failed = append(failed, slices.DeleteFunc(c.votersIn(Unreached), func(n *Node) bool { return !n.destroyed })...)
	excluded := take(&failed, func(n *Node) bool { return n.Excluded })
	if len(excluded) == 0 {
		return advice{}
	}

	a := removeIfGone(excluded)
	a.Sayf("You have excluded %s, but etcd still counts %s for the quorum.", list(excluded), english.PluralWord(len(excluded), "it", "them"))
	return a
}

// replaceLost returns the advice for members whose data cannot be used, with clauses.
func (c *ControlPlane) replaceLost(lost []*Node) advice {
	a := c.rejoin(lost...)
	if len(lost) > 0 {
		for _, n := range lost {
			a.Sayf("etcd on %s %s", n.Name, n.whyLost())
		}
		a.Say("replace " + list(lost))
	}
	return a
}

// whyLost continues "etcd on NODE" for a member that has to be replaced.
func (n *Node) whyLost() string {
	switch n.State {
	case NoData:
		return "has no data"
	case Damaged:
		return "has damaged data"
	case Foreign:
		return "has the data of another cluster or member"
	}
	return "cannot continue with its data"
}

// startAgain returns the advice for stopped members with readable data, with clauses.
func startAgain(stopped []*Node) advice {
	if len(stopped) == 0 {
		return advice{}
	}

	a := start(stopped...)
	if a.Has(step.IsManual) {
		a.Add(lookAgain())
	}
	for _, n := range stopped {
		a.Append(n.rejoinIfData())
	}

	a.Say(stoppedClauses(stopped)...)
	data, intact := dataClause(stopped)
	if intact && slices.ContainsFunc(stopped, (*Node).mayEndForData) {
		data += mayBeAboutData
	}
	a.Say(data)
	return a
}

// rejoinIfData returns the last resort for a member that may crash because of its data.
func (n *Node) rejoinIfData() (a advice) {
	if !n.Report.mayEndForData() {
		return a
	}

	condition := "only if the cause is not a setting of " + n.Name
	if n.Report.Etcd.Runner().ByController() {
		condition = "if the cause is not a setting of the StatefulSet"
	}
	a.Add(onlyIf(condition, step{On: n.Name, Do: decision.GiveUp{}}))
	return a
}

// printJoin prints the command with which a machine joins the control plane. It repeats the upload, because kubeadm asks
// the node's own API server, and gives up if that is starting and denies all requests.
const printJoin = `sh -c 'until output=$(kubeadm init phase upload-certs --upload-certs); do sleep 5; done; ` +
	`kubeadm token create --print-join-command --certificate-key $(echo "$output" | tail -n 1)'`

// joinWithKubeadm returns the advice that joins a reinstalled or reset machine with kubeadm. A host of etcd rejoins instead,
// because kubeadm only joins nodes of Kubernetes.
func (c *ControlPlane) joinWithKubeadm(n *Node) (a advice) {
	switch {
	case c.onOwnHost(n):
		a.Add(task("install etcd on " + n.Name + ", with its certificates, then"))
		a.On(decision.Rejoin{}, n.Name)
		a.Sayf("%s was reinstalled or reset: install etcd there again, and bring it back with rejoin.", n.Name)
		return a
	case !n.Report.stripped():
		return c.joinAnew(n)
	}

	anew := forNode(n.Name, commands(nodesetup.StopKubelet)...) // kubeadm needs its port
	anew.Append(c.joinAnew(n))
	a = n.findFiles()
	a.Add(lookAgain())
	a.OnlyIf("only if there is no copy", anew)
	return a
}

// joinAnew returns the advice that removes what is left of a node, and joins it with kubeadm.
func (c *ControlPlane) joinAnew(n *Node) (a advice) {
	var removed []string
	if n.Member != nil {
		a.Append(removeMembers(n))
		removed = append(removed, "its member")
	}
	if c.mayHaveNode(n) {
		a.Add(c.deleteNode(n.Name))
		removed = append(removed, "its Node")
	}

	if n.Report.halfJoined() { // kubeadm refuses the files of its earlier attempt
		a.On(decision.Shell{Command: "kubeadm reset --force"}, n.Name)
	}
	if n.State != Bare && !n.Report.Data.Missing { // kubeadm requires an empty directory
		dir := n.Report.Data.Path
		a.On(decision.Shell{Command: "mv -n " + hint.Path(dir+"/member") + " " + hint.Path(dir+"-of-old-member")}, n.Name)
	}

	a.On(decision.Shell{Command: printJoin}, cmp.Or(c.withServer(), c.votersIn(Serving)[0]).Name)
	a.Add(task("then run the command that it printed"))
	a.On(decision.Shell{Command: "kubeadm join ..."}, n.Name)

	first := ""
	if len(removed) > 0 {
		first = "remove " + notation.List(removed) + ", and "
	}
	a.Sayf("%s: %sjoin it with kubeadm.", n.wipedClause(), first)
	return a
}

// removeMembers returns the advice that removes the members of these nodes.
func removeMembers(nodes ...*Node) (a advice) {
	for _, n := range nodes {
		a.On(decision.RemoveMember{ID: n.Member.ID}, n.Name)
	}
	return a
}

// removeIfGone returns the last resort for members that may come back.
func removeIfGone(nodes []*Node) (a advice) {
	a.OnlyIf("only if "+list(nodes)+" "+english.PluralWord(len(nodes), "is", "are")+" gone permanently", removeMembers(nodes...))
	return a
}

// askToo returns the advice for members whose nodes were not asked.
func (c *ControlPlane) askToo(others []*Node) (a advice) {
	unknown := slices.Clone(others)
	stale := take(&unknown, c.stale)
	if len(unknown) > 0 {
		a = c.askOverSSH(unknown)
		if c.inPods() {
			a.Sayf("The StatefulSet has no pod for %s: if it was scaled down, scale it up again.", list(unknown))
		} else {
			a.Sayf("%s %s not asked: add %s with --ssh.", list(unknown), english.PluralWord(len(unknown), "was", "were"), english.PluralWord(len(unknown), "it", "them"))
		}
	}

	// A member has no Node after a restore of a snapshot from before it joined. It may be healthy, so its removal is the last resort.
	if len(stale) > 0 {
		a.On(decision.Shell{Command: restartKubelet}, names(stale)...) // recover has no connection to them
		a.Append(removeIfGone(stale))
		a.Sayf("etcd on %s was not reached, and Kubernetes has no node for it: if the machine is running, restart its kubelet.", list(stale))
	}
	return a
}

// askOverSSH returns the advice to repeat the diagnosis with these nodes.
func (c *ControlPlane) askOverSSH(nodes []*Node) (a advice) {
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, c.whereabouts(n))
	}
	a.Then(decision.Ask{Nodes: names(nodes), Hosts: addresses})
	return a
}

// wipedClause says why a node has to join with kubeadm.
func (n *Node) wipedClause() string {
	if n.wasOnlyAdded() {
		return n.Name + " has no control plane: its member was added, and never started"
	}
	if n.Report.stripped() {
		return n.Name + " has lost its files in " + nodesetup.KubernetesDir
	}
	if n.Report.halfJoined() {
		return n.Name + " has no etcd and no data, because it has not completed kubeadm join"
	}
	return n.Name + " was reinstalled or reset"
}

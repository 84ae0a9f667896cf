package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/effect"
	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// repair adds the steps for members that do not serve while the other members have a quorum, and
// returns a description.
func (c *ControlPlane) repair() string {
	cleared := func(n *Node) bool { return n.Report.cleared() }
	stopped := slices.DeleteFunc(c.votersIn(Stopped), cleared)
	lost := slices.DeleteFunc(c.votersIn(NoData, Damaged, Foreign, NoEtcd), cleared)
	lost = append(lost, take(&stopped, func(n *Node) bool { return n.Report.rejected() || n.Report.wentBack() })...)
	hanging := c.votersIn(Hanging)
	lost = append(lost, take(&hanging, (*Node).stuck)...)
	lost = append(lost, take(&hanging, c.refusesLeader)...)
	crashing := take(&stopped, func(n *Node) bool { return n.Report.crashes() != "" && n.Report.fullDisk() == nil })

	text := c.replaceLost(lost) + c.startAgain(stopped) + c.correct(crashing) + "."
	if odd := c.votersIn(NoLeader); len(odd) > 0 {
		text += fmt.Sprintf(" %s %s not participating in the cluster.", english.List(names(odd)), plural(len(odd), "is", "are"))
		for _, n := range odd {
			c.step(DoOn, n.Name, n.Report.logs("etcd"))
		}
	}
	if closed := c.votersIn(Unread); len(closed) > 0 {
		text += fmt.Sprintf(" The data of %s cannot be read: find out why.", english.List(names(closed)))
		c.inspect(closed)
	}
	for _, n := range c.votersIn(Bare, Stopped, NoData, Damaged, Foreign, NoEtcd) {
		if n.State == Bare || cleared(n) {
			text += c.joinWithKubeadm(n)
		}
	}
	if first := c.startFirst(c.neverStarted()); first != "" {
		text += " " + first
	}
	unknown := slices.DeleteFunc(c.mayServe(true), func(n *Node) bool { return c.servesElsewhere(n) || c.refusesLeader(n) })
	return text + c.findOut(append(c.hiddenNonMembers(), unknown...))
}

// replaceLost adds the steps for members whose data cannot be used.
func (c *ControlPlane) replaceLost(lost []*Node) string {
	if len(lost) == 0 {
		return ""
	}
	for _, n := range lost {
		c.rejoin(n)
	}
	return "; replace " + english.List(names(lost))
}

// rejoin adds the steps that give a node the data of the other members. The node needs a manifest of
// etcd, and a running kubelet if it has one.
func (c *ControlPlane) rejoin(n *Node) {
	c.publishPeerURL()
	if n.Report != nil && n.Report.Etcd.Error != "" {
		c.seekManifest(n)
	}
	if n.Report != nil && !n.Report.Kubelet.Running && !n.Report.Bare() {
		c.startKubelet(n)
	}
	c.step(DoRejoin, n.Name, "")
}

// startKubelet adds the steps that start the kubelet of a node.
func (c *ControlPlane) startKubelet(n *Node) {
	c.stepsOn(n, commands(n.Report.startRuntime()...))
	c.act(effect.StartsKubelet, Step{DoOn, n.Name, startKubelet})
}

// startAgain adds the steps for members that only have to be started.
func (c *ControlPlane) startAgain(stopped []*Node) string {
	if len(stopped) == 0 {
		return ""
	}
	for _, n := range stopped {
		c.start(n)
	}
	if steps := c.Verdict.Steps; len(steps) == 0 {
		c.step(DoWatch, "", "")
	} else if steps[len(steps)-1].Do == DoNote {
		c.step(DoStatus, "", "")
	}
	data, _ := dataClause(stopped)
	return fmt.Sprintf("; %s: %s", startClause(stopped), data)
}

// correct adds the steps for members that end for a reason other than their data. They would end with
// other data, too.
func (c *ControlPlane) correct(crashing []*Node) string {
	if len(crashing) == 0 {
		return ""
	}
	for _, n := range crashing {
		c.step(DoOn, n.Name, n.Report.logs("etcd"))
		if n.Report.Etcd.Runner().ByController() { // the scripts of a chart also fail because of their own files
			c.step(DoNote, "", "if the cause is not a setting of the StatefulSet")
			c.step(DoRejoin, n.Name, "")
			continue
		}
		c.step(DoNote, "", "correct that on "+n.Name+", if it is a flag in "+n.Report.Manifests.Path+"/etcd.yaml, and then")
	}
	c.step(DoStatus, "", "")
	return fmt.Sprintf("; etcd is crash-looping on %s: fix the error in the log", english.List(names(crashing)))
}

// printJoin prints the command with which a machine joins the control plane. It repeats the upload, because kubeadm asks
// the node's own API server, and gives up if that is starting and denies all requests.
const printJoin = `sh -c 'until output=$(kubeadm init phase upload-certs --upload-certs); do sleep 5; done; ` +
	`kubeadm token create --print-join-command --certificate-key $(echo "$output" | tail -n 1)'`

// joinWithKubeadm adds the steps that join a reinstalled or reset machine with kubeadm, and returns a sentence about it.
// A host of etcd rejoins instead, because kubeadm only joins nodes of Kubernetes.
func (c *ControlPlane) joinWithKubeadm(n *Node) string {
	if c.onOwnHost(n) {
		c.step(DoNote, "", "install etcd on "+n.Name+", with its certificates, then")
		c.step(DoRejoin, n.Name, "")
		return fmt.Sprintf(" %s was reinstalled or reset: install etcd there again, and bring it back with rejoin.", n.Name)
	}
	var remove []string
	if n.Member != nil {
		c.step(DoRemove, n.Name, n.Member.ID)
		remove = append(remove, "its member")
	}
	if c.deleteNode(n) {
		remove = append(remove, "its Node")
	}
	first := ""
	if len(remove) > 0 {
		first = "remove " + english.List(remove) + ", and "
	}
	if n.State != Bare && !n.Report.Data.Missing { // kubeadm requires an empty directory
		dir := n.Report.Data.Path
		c.step(DoOn, n.Name, "mv -n "+hint.Path(dir+"/member")+" "+hint.Path(dir+"-of-old-member"))
	}
	c.step(DoOn, cmp.Or(c.withServer(), c.votersIn(Serving)[0]).Name, printJoin)
	c.step(DoNote, "", "then run the command that it printed")
	c.step(DoOn, n.Name, "kubeadm join ...")
	return fmt.Sprintf(" %s was reinstalled or reset: %sjoin it with kubeadm.", n.Name, first)
}

// askToo returns advice for members whose nodes were not asked.
func (c *ControlPlane) askToo(others []*Node) (text string) {
	var unknown, stale []*Node
	var addresses []string
	for _, n := range others {
		if c.stale(n) {
			stale = append(stale, n)
			continue
		}
		unknown = append(unknown, n)
		addresses = append(addresses, c.whereabouts(n))
	}
	if len(unknown) > 0 {
		text = fmt.Sprintf("%s %s not asked: add %s with --ssh.", english.List(names(unknown)), plural(len(unknown), "was", "were"), plural(len(unknown), "it", "them"))
		if c.inPods() {
			text = "The StatefulSet has no pod for " + english.List(names(unknown)) + ": if it was scaled down, scale it up again."
		}
		c.step(DoAsk, strings.Join(names(unknown), " "), strings.Join(addresses, " "))
	}
	if len(stale) > 0 {
		text = strings.TrimSpace(fmt.Sprintf("%s Kubernetes has no node for %s: if the machine is running, restart its kubelet, which registers the node.", text, english.List(names(stale))))
		c.registerAgain(stale)
	}
	return strings.TrimSpace(text)
}

// registerAgain adds the steps for members that have no Node object, as after a restore of a snapshot
// from before they joined. To remove them is the last resort, because they may be healthy.
func (c *ControlPlane) registerAgain(stale []*Node) {
	for _, n := range stale {
		c.step(DoOn, n.Name, restartKubelet)
	}
	c.step(DoNote, "", "only if "+english.List(names(stale))+" "+plural(len(stale), "is", "are")+" gone permanently")
	for _, n := range stale {
		c.step(DoRemove, n.Name, n.Member.ID)
	}
}

// seekManifest adds the steps that restore the manifest of etcd, or reduce several manifests to one.
func (c *ControlPlane) seekManifest(n *Node) {
	if n.Report.doubled() {
		for _, command := range n.Report.clearStray() {
			c.step(DoOn, n.Name, command)
		}
		return
	}
	command, then := n.Report.seekManifest()
	c.step(DoOn, n.Name, command)
	c.step(DoNote, "", then+" there, and then")
}

// start adds the step that starts a stopped member, if a step is needed. It returns false if the
// command can only show why the member has stopped.
func (c *ControlPlane) start(n *Node) bool {
	r := n.Report
	switch {
	case r.fullDisk() != nil:
		c.step(DoOn, n.Name, largest(r.fullDisk()))
	case !r.Kubelet.Running && r.Etcd.Runner().ByKubelet():
		c.startKubelet(n)
		if r.kubelet().IsUnknown() && r.Etcd.Error != "" { // the kubelet may be running already
			c.seekManifest(n)
		}
		return true
	case r.Etcd.Error != "":
		c.seekManifest(n)
	case r.beginning(): // it starts without a command
		return true
	default:
		c.step(DoOn, n.Name, r.wakeEtcd())
		return r.overlooked()
	}
	return false
}

package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Kind is the subject of a finding.
type Kind string

// The kinds of findings.
const (
	NodeUnreachable  Kind = "node-unreachable"
	NodeNotAsked     Kind = "node-not-asked"
	NodeNotReady     Kind = "node-not-ready"
	NodeWithout      Kind = "node-without-member"
	NodeUnhealthy    Kind = "node-unhealthy" // problems that do not concern its member
	MemberWithout    Kind = "member-without-node"
	MemberLearner    Kind = "learner"
	MemberRemoved    Kind = "data-of-removed-member"
	MemberTwice      Kind = "same-member-twice"
	ClusterOther     Kind = "other-cluster"
	NameDiffers      Kind = "name-differs"
	URLDiffers       Kind = "peer-url-differs"
	DataDirDiffers   Kind = "data-dir-differs"
	EtcdExternal     Kind = "external-etcd"
	KubernetesOther  Kind = "api-server-of-another-cluster"
	KubernetesPartly Kind = "api-server-incomplete"
	Excluded         Kind = "excluded"
	NodeUnregistered Kind = "node-unregistered" // Kubernetes has no Node object for it
	NodeNotMounted   Kind = "disk-not-mounted"
	MembersForgot    Kind = "members-forgot" // writes that they had acknowledged
	NodeNoReport     Kind = "node-without-report"
)

// Finding is a disagreement between the sources, or a problem.
type Finding struct {
	Kind    Kind   `json:"kind"`
	Node    string `json:"node,omitempty"`
	Message string `json:"message"`
	Resolve string `json:"resolve,omitempty"` // what the user can do
	Command string `json:"command,omitempty"` // to run on the node: it fixes the problem, or shows the cause; absent if recover fixes it
	Blocks  bool   `json:"blocks"`            // no restore can begin before it is resolved

	steps  []step // that fix it
	remedy string // see problem.remedy
	link   string // the message without the node, if the finding is a broken link of the chain
}

func (c *ControlPlane) add(f Finding) { c.Findings = append(c.Findings, f) }

// addFor adds a finding about a node. It does not block a restore that leaves the node out.
func (c *ControlPlane) addFor(n *Node, f Finding) {
	f.Node = n.Name
	if f.Blocks && n.State != NoReport && c.inPods() { // the advice is for machines
		f.Resolve = ""
	}
	if n.Excluded {
		f.Blocks = false
	}
	c.add(f)
}

// mention adds a finding about a node that does not block a restore.
func (c *ControlPlane) mention(n *Node, kind Kind, message string) {
	c.addFor(n, Finding{Kind: kind, Message: message})
}

// block adds a finding about a node that has to be resolved before a restore.
func (c *ControlPlane) block(n *Node, kind Kind, message, resolve string) {
	c.addFor(n, Finding{Kind: kind, Message: message, Resolve: resolve, Blocks: true})
}

// find collects the findings, the worst first.
func (c *ControlPlane) find(input Input) {
	c.findExternal()
	if len(c.External()) > 0 {
		return // the other findings are irrelevant then
	}

	c.findForgotten()
	if !c.undecided() { // else all nodes are to be restored
		c.findSameMember()
	}
	for i := range c.Nodes {
		c.findAbout(&c.Nodes[i])
	}
	for i := range c.Nodes {
		c.findUnhealthy(&c.Nodes[i])
	}

	c.findSplit()
	c.findClients()
	c.findConfiguredURLs()
	c.findVersions()
	c.findOther(input)
	c.findOtherCA()

	if apierrors.IsUnauthorized(input.KubernetesErr) {
		c.add(Finding{
			Kind:    KubernetesPartly,
			Message: "the API server does not accept your kubeconfig",
			Resolve: "copy a new one from a control-plane node: " + nodesetup.AdminConfig,
		})
	}
	if k := c.Kubernetes; k != nil && len(k.Errors) > 0 {
		c.add(Finding{
			Kind:    KubernetesPartly,
			Message: fmt.Sprintf("some requests to %s failed: %s", k.Server, strings.Join(k.Errors, "; ")),
		})
	}
}

// findAbout adds the first condition of the catalogue that applies to the node, and the differences between
// what the node, the cluster and Kubernetes report about it.
func (c *ControlPlane) findAbout(n *Node) {
	if n.Excluded {
		c.findLeftOut(n)
		return
	}

	for _, k := range catalogue() {
		if k.find != nil && k.find(c, n) {
			break
		}
	}

	c.findNames(n)
	if n.Member != nil && n.Member.Learner {
		c.mention(n, MemberLearner, n.Name+" is a learner: it has no vote, and may not have caught up")
	}

	c.findUnregistered(n)
	c.findPressure(n)

	if n.Ready != nil && !*n.Ready && n.State != Unreached && n.State != NoReport {
		c.mention(n, NodeNotReady, fmt.Sprintf("Kubernetes reports that %s is not ready", n.Name))
	}
}

// without returns the flag that leaves the node out of the restore.
func without(n *Node) string { return "leave it out with --exclude-node " + hint.Path(n.Name) }

// orWithout returns a conjunction and the advice to leave the node out, or "" if no other node would remain.
func (c *ControlPlane) orWithout(conjunction string, n *Node) string {
	if len(c.Nodes) == 1 {
		return ""
	}
	return conjunction + without(n)
}

// findUnmounted finds a node whose data may be on a disk that is not mounted.
func (c *ControlPlane) findUnmounted(n *Node) bool {
	if n.State != NotMounted {
		return false
	}
	c.block(n, NodeNotMounted, fmt.Sprintf("on %s, %s", n.Name, n.Report.unmountedClause()), "mount it there"+c.orWithout("; or ", n))
	return true
}

// findSilent finds a node without a report: it does not answer, or was not asked.
func (c *ControlPlane) findSilent(n *Node) bool {
	switch {
	case (n.State == Unreached || n.podless) && c.mustStayOff(n):
		c.block(n, NodeUnreachable, fmt.Sprintf("%s does not answer: %s", n.Name, n.why()),
			"it must not start with its old data"+c.orWithout("; ", n))
	case n.State == Unreached:
		c.block(n, NodeUnreachable, fmt.Sprintf("%s does not answer: %s", n.Name, n.why()),
			"power it on"+c.orWithout("; or, if it is off and stays off, ", n))
	case n.State == NoReport:
		c.block(n, NodeNoReport, fmt.Sprintf("%s could not be asked: %s", n.Name, n.why()), n.remedy)
	case n.State != NotAsked:
		return false
	case c.unstarted(n):
		c.block(n, MemberWithout, fmt.Sprintf("%s was added as a member (%s), and was never started", n.Name, n.Member.ID),
			c.resolveUnstarted(n))
	case c.stale(n):
		c.block(n, MemberWithout, fmt.Sprintf("member %s (%s) is on no node of this cluster", n.Name, n.Member.ID),
			"restart its kubelet, which registers it; or remove the member"+c.orWithout(", or ", n))
	case n.Member != nil:
		c.block(n, NodeNotAsked, fmt.Sprintf("member %s is on none of the nodes asked; its peer URL is %s", n.Name, strings.Join(n.Member.PeerURLs, ",")),
			"add --ssh "+hint.Path(cmp.Or(address(n.Member), n.Name))+c.orWithout(", or ", n))
	default:
		c.block(n, NodeNotAsked, fmt.Sprintf("%s is a control-plane node that was not asked%s", n.Name, c.unlisted()),
			"add --ssh "+hint.Path(n.Name)+c.orWithout(", or ", n))
	}
	return true
}

// findReset finds a machine that was reinstalled, or on which kubeadm reset was run.
func (c *ControlPlane) findReset(n *Node) bool {
	switch {
	case c.onOwnHost(n) && n.wiped():
		c.block(n, NodeWithout, n.Name+" was reinstalled or reset: it has no etcd",
			"install etcd there again"+c.orWithout("; or ", n))
	case n.State == Bare && n.wasOnlyAdded():
		c.block(n, NodeUnreachable, n.wipedClause(), "remove its member, and join it with kubeadm"+c.orWithout("; or ", n))
	case n.State == Bare:
		c.block(n, NodeUnreachable, fmt.Sprintf("%s was reinstalled: %s", n.Name, n.why()),
			"remove its member, and join it with kubeadm"+c.orWithout("; or ", n))
	case n.Report.stripped() && !n.Report.Health.Serves:
		c.block(n, NodeWithout, n.wipedClause(),
			"put them back, or join it with kubeadm when the other nodes are healthy"+c.orWithout("; until then, ", n))
	case n.Report.halfJoined():
		c.block(n, NodeWithout, n.wipedClause(),
			"reset it, and join it with kubeadm when the other nodes are healthy"+c.orWithout("; until then, ", n))
	case n.Report.cleared() && !n.Report.Health.Serves:
		c.block(n, NodeWithout, n.Name+" was reset: it has neither manifests nor a kubelet",
			"join it with kubeadm when the other nodes are healthy"+c.orWithout("; until then, ", n))
	default:
		return false
	}
	return true
}

// findOutside finds a node that is not a member of the cluster, or whose data belongs to another member or
// another cluster.
func (c *ControlPlane) findOutside(n *Node) bool {
	foreign := n.State == Foreign && n.Report.Data.ClusterID != c.ClusterID
	rejoin := fmt.Sprintf("bring it back with rejoin %s, or ", hint.Path(n.Name))
	if len(c.emptied()) > 0 && len(c.votersIn(Serving)) == 0 { // no cluster serves that it could join
		rejoin = ""
	}

	const other = "the data on %s is from cluster %s, not %s: %s"
	cause := "a restore may have left it out"
	if n.Report != nil && n.Report.Revision() == 1 {
		cause = "it has no keys, and may have started without its data"
	}

	switch {
	case n.State == Foreign && c.standsApart(n.Report):
		c.block(n, ClusterOther, fmt.Sprintf("the data on %s is a separate cluster of one member", n.Name),
			rejoin+"stop its etcd and move that data aside")
	case n.Member == nil && n.State == Foreign:
		c.block(n, ClusterOther, fmt.Sprintf(other, n.Name, n.Report.Data.ClusterID, c.ClusterID, cause), rejoin+without(n))
	case n.Member == nil && n.isEtcdHost():
		c.block(n, NodeWithout, n.Name+" is an etcd host, but not a member", rejoin+without(n)+", or name it in --members")
	case n.Member == nil && n.State != NoEtcd:
		c.block(n, NodeWithout, n.Name+" is a control-plane node, but not an etcd member",
			rejoin+without(n)+", or name it in --members")
	case n.Member == nil && n.Report.worker():
		c.block(n, NodeWithout, n.Name+" runs no part of a control plane: it is a worker",
			"do not name it with --ssh"+c.orWithout("; or ", n))
	case n.Member == nil:
		c.block(n, NodeWithout, n.Name+" is a control-plane node, but not an etcd member",
			without(n)+", or name it in --members")
	case foreign && !n.Report.Health.Serves && !c.quorate() && byFlags(n, *n.Member): // a restore replaces that data, too
		c.mention(n, ClusterOther, fmt.Sprintf(other, n.Name, n.Report.Data.ClusterID, c.ClusterID, cause))
	case foreign:
		c.block(n, ClusterOther, fmt.Sprintf(other, n.Name, n.Report.Data.ClusterID, c.ClusterID, cause),
			without(n)+" and bring it back with rejoin "+n.Name)
	case n.State == Foreign:
		c.mention(n, MemberRemoved, fmt.Sprintf("the data on %s is from member %s, but the cluster lists it as %s: it was removed and added again, or the data was copied", n.Name, n.Report.Data.MemberID, n.Member.ID))
	default:
		return false
	}
	return true
}

// unwritten reports whether the etcd of a node answers, and has never received a write.
func (n *Node) unwritten() bool { return n.Report != nil && n.Report.Health.Revision == 1 }

// inRun reports whether a node has an unfinished restore.
func (c *ControlPlane) inRun(n *Node) bool {
	return slices.ContainsFunc(c.Runs, func(r Run) bool { return r.Node == n.Name })
}

// worker reports whether a node has a kubelet, and nothing of a control plane.
func (r *Report) worker() bool {
	hasKubelet := r.Kubelet.Running && r.Kubelet.ConfigError == ""
	inspected := !r.Data.Unread && r.Manifests.Error == "" && r.Runtime.Error == ""
	exists := func(k Component) bool { return k.File != "" || k.Runner().BySystemd() || k.Container != nil }
	empty := r.Data.DBSize == 0 && !slices.ContainsFunc(r.Manifests.Components, exists)
	return hasKubelet && inspected && empty
}

// barren reports whether an etcd is down and has no data, or only the files that it creates before it
// finds its cluster.
func (r *Report) barren() bool {
	return r.Health.Error != "" && r.Data.ConsistentIndex == 0 && !r.Data.Unread
}

// unlisted returns a clause that the node is not a member, if the members are known.
func (c *ControlPlane) unlisted() string {
	if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Member != nil }) {
		return ", and not a member"
	}
	return ""
}

// why returns the error of a node, without the parts that the message contains anyway.
func (n *Node) why() string {
	text := n.Error
	for _, prefix := range []string{ErrSilent.Error(), ErrNoPod.Error(), n.Host, "no connection to the node", "ssh"} {
		text = strings.TrimPrefix(text, prefix+": ")
	}
	return text
}

// findNames compares a node's manifest with the cluster's list of members.
func (c *ControlPlane) findNames(n *Node) {
	if n.Report == nil || n.Member == nil {
		return
	}

	e := n.Report.Etcd
	m := n.Member
	members := "name the right members with --members"
	if e.Name != "" && m.Name != "" && e.Name != m.Name {
		c.block(n, NameDiffers, fmt.Sprintf("the etcd on %s names its member %s, but the cluster lists it as %s", cmp.Or(n.Report.Hostname, n.Host), e.Name, m.Name),
			members)
	}

	chosenByEtcd := c.inPods() && slices.Equal(e.PeerURLs, []string{defaultPeerURL}) // it may take the address of the pod
	if !chosenByEtcd && len(e.PeerURLs) > 0 && len(m.PeerURLs) > 0 && !schema.SharesURL(e.PeerURLs, m.PeerURLs) {
		f := Finding{
			Kind:    URLDiffers,
			Message: fmt.Sprintf("the etcd on %s has the peer URL %s, but the cluster lists %s", n.Name, strings.Join(e.PeerURLs, ","), strings.Join(m.PeerURLs, ",")),
			Resolve: members,
			Blocks:  !c.membersChosen(),
		}
		if c.isOnlyMember(n) {
			f = c.newAddress(n, f)
		}
		c.addFor(n, f)
	}

	k := c.Kubernetes
	configured := k != nil && k.DataDir != ""
	known := n.Report.Data.Path != "" && !n.Report.Data.Assumed
	reported := n.Report.Data.UpgradeData != "" // by olderAtUpgrade
	if configured && known && !reported && n.Report.Data.Path != k.DataDir {
		c.mention(n, DataDirDiffers, fmt.Sprintf("kubeadm-config has the etcd data directory %s, but the manifest on %s has %s", k.DataDir, n.Name, n.Report.Data.Path))
		last := &c.Findings[len(c.Findings)-1]
		sameOrigin := notation.DataDirOrigin(k.DataDir) == notation.DataDirOrigin(n.Report.Data.Path) // Strays would follow the links of this machine
		switch {
		case sameOrigin && c.publishes(n):
			last.steps = forNode(n.Name, do(decision.PublishDataDir{})).Steps
		case sameOrigin:
			last.steps = c.agree(n).Steps
		default:
			last.Resolve = "correct etcd.local.dataDir in kubeadm-config, unless each kubeadm upgrade gets a patch with that directory"
		}
	}
}

// agree returns the advice after which the node and kubeadm's configuration name the same directory. If
// other members have their data in the configured directory, the data of this node moves there, which
// requires a quorum without it.
func (c *ControlPlane) agree(n *Node) (a advice) {
	others := slices.DeleteFunc(c.votersIn(Serving), func(other *Node) bool { return other == n })
	right := slices.ContainsFunc(others, func(other *Node) bool { return other.Report.Data.Path == c.Kubernetes.DataDir })

	switch {
	case !right || n.Report.Data.WALPath != "":
		a.Add(task("set etcd.local.dataDir to " + n.Report.Data.Path))
		a.Add(c.kubectlStep(editKubeadmConfig))
	case len(others) >= c.Verdict.Quorum:
		a.On(decision.Rejoin{}, n.Name)

	default:
		a.Add(task("join another control-plane node first, so that rejoin can move the data of " + n.Name))
	}
	return a
}

// findSameMember finds nodes with the data of the same member, such as a cloned machine.
func (c *ControlPlane) findSameMember() {
	for i := range c.Nodes {
		for j := range i {
			a := &c.Nodes[j]
			b := &c.Nodes[i]
			if a.Report == nil || b.Report == nil || a.Excluded || b.Excluded {
				continue
			}
			if c.standsApart(a.Report) || c.standsApart(b.Report) {
				continue
			}

			empty := a.Report.StartedEmpty() && !a.Report.isCloneOf(b.Report)
			ownFlags := a.hasFlagsOfMember() && b.hasFlagsOfMember() && !a.Report.isCloneOf(b.Report)
			copied := a.State == Foreign || b.State == Foreign || empty || ownFlags // a restore gives each one its own member

			if id := a.Report.Data.MemberID; id != "" && id == b.Report.Data.MemberID {
				first := a.Name
				second := b.Name
				if first == second { // a clone has the same name
					first = a.Host
					second = b.Host
				}
				resolve := fmt.Sprintf("leave one out with --exclude-node %s or --exclude-node %s", first, second)
				if copied {
					resolve = ""
				}

				c.addFor(b, Finding{
					Kind:    MemberTwice,
					Message: fmt.Sprintf("%s and %s have the data of the same member, %s: only one may run", first, second, id),
					Resolve: resolve,
					Blocks:  !copied,
				})
			}
		}
	}
}

// stale reports whether Kubernetes has no Node object for a member that should have one. If kubeadm does not
// manage etcd, a member without a report may be on a host of its own.
func (c *ControlPlane) stale(n *Node) bool {
	k := c.Kubernetes
	if k == nil || c.onOwnHost(n) {
		return false
	}
	mayBeEtcdHost := n.Report == nil && len(k.External) > 0
	if mayBeEtcdHost {
		return false
	}

	nodesKnown := len(k.Nodes) > 0 || len(k.Errors) == 0
	return n.Member != nil && n.Ready == nil && n.unlabeled == nil && nodesKnown
}

func address(m *Member) string {
	for _, u := range m.PeerURLs {
		if h := notation.HostOf(u); h != "" && !notation.IsLoopback(h) {
			return h
		}
	}
	return ""
}

// Check returns an error if the restore cannot begin: layout.ErrManaged, ErrExternal, or ErrDisagree with all
// findings that block it.
func (c *ControlPlane) Check() error {
	for i := range c.Nodes {
		if r := c.Nodes[i].Report; r != nil {
			if d, managed := r.distribution(); managed {
				return d.Refuse(r.Layout.Database, r.Layout.Sign)
			}
		}
	}

	if c.notTogether != nil {
		return c.notTogether
	}

	var texts, ways []string
	for _, f := range c.Findings {
		switch {
		case f.Kind == EtcdExternal:
			return hint.New(fmt.Errorf("%w: the API servers use %s", ErrExternal, strings.Join(c.External(), ",")), "%s", f.Resolve)
		case f.Blocks:
			texts = append(texts, f.Message)
			ways = append(ways, f.Resolve)
		}
	}

	if len(texts) == 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s", ErrDisagree, strings.Join(texts, "; ")), "%s", strings.Join(slices.Compact(ways), "; "))
}

// wiped reports whether the node was reinstalled or reset, and no longer serves.
func (n *Node) wiped() bool {
	if n.State == Bare {
		return true
	}
	return n.Report.cleared() && !n.Report.Health.Serves
}

package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// This file has the facts on which recover bases its own actions.

// IsManaged reports whether a distribution, such as RKE2, runs the node's etcd.
func (r *Report) IsManaged() bool {
	_, managed := r.distribution()
	return managed
}

// RunStartsKubelet reports whether a restore or a rejoin has to start the node's kubelet, and whether it also enables it.
func (r *Report) RunStartsKubelet() (starts, enables bool) {
	starts = r.hasStaticPods() && r.kubelet().IsAbsent()
	return starts, starts && r.needsEnabling()
}

// runLacksRuntime reports whether a restore or a rejoin needs the node's container runtime, and that is stopped.
func (r *Report) runLacksRuntime() bool { return r.hasStaticPods() && r.failure().Runtime.IsStopped() }

func (r *Report) hasStaticPods() bool {
	return slices.ContainsFunc(r.Manifests.Components, func(c Component) bool { return c.File != "" && c.Runner().ByKubelet() })
}

// HasLeftover reports whether an etcd that does not answer has the data and the ports, so that the pod cannot start.
func (r *Report) HasLeftover() bool {
	return r.Etcd.Runner().ByKubelet() && r.etcd().IsAbsent() && r.whyStopped() == outsideItsPod
}

// LacksOneManifest reports whether a start of the kubelet would end an etcd that runs without a manifest, or would choose
// among manifests of etcd that differ.
func (r *Report) LacksOneManifest() bool {
	if r.doubled() {
		return slices.ContainsFunc(r.Manifests.Stray, func(s Stray) bool { return r.MovesEtcd(s.File) && !s.Idle })
	}
	return r.Role.HasEtcd() && r.Etcd.Runner().ByKubelet() && r.Etcd.Error != "" && (r.Data.InUse || r.Health.Serves)
}

// NeededForQuorum reports whether the cluster has no quorum while the etcd of a node restarts, although it has one now.
func (c *ControlPlane) NeededForQuorum(n *Node) bool {
	return n.Voter() && n.State == Serving && c.Verdict.Serving <= c.Verdict.Quorum
}

// Asserted reports whether the user has named the node as destroyed, even without excluding it.
func (n *Node) Asserted() bool { return n.asserted }

// Wiped reports whether the node answers, and was reinstalled or reset. Its disk may still have data of etcd.
func (n *Node) Wiped() bool { return n.wiped() }

// WasReset is like Wiped, but is false if only the files of Kubernetes are missing, which the user may put back, or if
// kubeadm join has begun.
func (n *Node) WasReset() bool { return n.wiped() && !n.Report.stripped() && !n.Report.halfJoined() }

// ReportsOnMember reports whether the node's report shows the state of its member. A node whose flags have another peer URL may
// only have the name of a member that serves elsewhere.
func (n *Node) ReportsOnMember() bool {
	if n.Report == nil || n.Member == nil || n.wiped() {
		return false
	}
	return len(n.Report.Etcd.PeerURLs) == 0 || byURL(n, *n.Member)
}

// MemberName returns the name by which the user asserts that the node's member is destroyed.
func (n *Node) MemberName() string { return n.oldMember().Name }

// KubeName returns the name of a node in Kubernetes, or "" if it has none.
func (c *ControlPlane) KubeName(n *Node) string {
	if c.Kubernetes == nil {
		return ""
	}
	if at := slices.IndexFunc(c.Kubernetes.Nodes, n.is); at >= 0 {
		return c.Kubernetes.Nodes[at].Name
	}
	return ""
}

// IsOutsider reports whether the node has an etcd that is not a member of the current cluster, as after a restore without it.
func (c *ControlPlane) IsOutsider(n *Node) bool {
	hasEtcd := n.Report != nil && n.Report.Role.HasEtcd()
	return hasEtcd && (n.State == Foreign || n.Member == nil && c.Verdict.Voters > 0)
}

// Removable returns the members that recover removes if the user names them: those whose removal the decision has, and those
// whose machines may be gone. It returns nil without a quorum.
func (c *ControlPlane) Removable() (nodes []*Node) {
	if !c.quorate() || c.Verdict.State == StateSplit || len(c.Runs) > 0 || c.inPods() {
		return nil
	}

	for i := range c.Nodes {
		n := &c.Nodes[i]
		mayBeInQuorum := c.Verdict.Serving < c.Verdict.Quorum && c.hidden(n)
		if n.Member == nil || n.Member.ID == "" || mayBeInQuorum {
			continue
		}
		notReady := (n.State == NotAsked || n.podless) && !c.readyInKubernetes(n)
		silent := n.State == Unreached || notReady // Kubernetes reports a machine that is off as ready for almost a minute
		mayBeGone := silent && !c.Divergent        // its vote may show which data is right
		if mayBeGone || c.decided.HasOn(n.Name, decision.Is[decision.RemoveMember]) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// UnaskedMayBeGone returns the members that the quorum lacks and that were not asked, if no running member can connect to any of them.
func (c *ControlPlane) UnaskedMayBeGone() []string {
	unasked := c.unasked()
	running := c.votersIn(NoLeader, Hanging)
	mayAnswer := func(n *Node) bool {
		reaches := func(asker *Node) bool { return !asker.Report.cannotReach(n.Member) }
		return n.State != NotAsked || n.Member == nil || slices.ContainsFunc(running, reaches)
	}
	mayServe := c.quorate() || c.elsewhere() != ""
	if mayServe || len(running) == 0 || slices.ContainsFunc(unasked, mayAnswer) {
		return nil
	}
	return names(unasked)
}

// SideSteps returns the steps of the findings. With a quorum they do not depend on the decision, which may be about a
// member that needs the user.
func (c *ControlPlane) SideSteps() (lists [][]decision.Step) {
	undisputed := c.quorate() && !c.Divergent && c.CheckNotForced() == nil && len(c.Runs) == 0
	if !undisputed || c.Verdict.State != StateDegraded && c.Verdict.State != StateDown {
		return nil
	}
	for _, f := range c.Findings {
		lists = append(lists, f.steps)
	}
	return lists
}

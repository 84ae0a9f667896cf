package topology

import "github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"

// condition is a possible state of a control plane or of one node, usually a problem.
type condition struct {
	name   string
	blocks bool   // no restore and no rejoin can start on a node with this condition
	etcd   bool   // alone and minor are only for nodes with an etcd of their own
	check  string // preflight check that reports the condition in more detail; "": none

	// These functions detect the condition. Most conditions have only some of them.

	all   func(*ControlPlane) *decision.Decision // for status and recover: returns nil if the condition does not apply
	alone func(nodeJudge) (Advice, bool)         // for node status: returns the advice, only from the report of this node
	minor func(*Report) []problem                // returns problems that a node can have while its etcd serves
	find  func(*ControlPlane, *Node) bool        // for plan: if the condition applies to the node, adds a finding and returns true
}

// catalogue returns all conditions. The commands status, node status, plan and rejoin and the preflight
// checks all use this list. The first condition that applies determines the verdict. So a condition comes
// before the conditions that it can cause, and before those whose fix would make it worse.
func catalogue() []condition {
	return []condition{
		{name: "etcd does not run on the control-plane nodes", all: (*ControlPlane).external},
		{name: "a disk is not mounted", blocks: true, all: (*ControlPlane).mountFirst, alone: nodeJudge.mounted, find: (*ControlPlane).findUnmounted},
		{name: "a restore is not finished", blocks: true, check: "NoRunInProgress", all: (*ControlPlane).unfinished, alone: nodeJudge.unfinished, find: (*ControlPlane).inRun},
		{name: "the report is incomplete", blocks: true, check: "IsPrivilegedUser", all: (*ControlPlane).unseen, alone: nodeJudge.unseen, find: (*ControlPlane).findSilent},
		{name: "the records of restores cannot be read", blocks: true, check: "NoRunInProgress", all: (*ControlPlane).runsUnknown, alone: nodeJudge.runsUnread},
		{name: "neither kubeadm nor a known unit runs etcd", blocks: true, all: (*ControlPlane).otherLayout, alone: nodeJudge.otherLayout},
		{name: "another etcd has the port", etcd: true, blocks: true, all: (*ControlPlane).portTaken, alone: nodeJudge.portTaken},
		{name: "data cannot be read", all: (*ControlPlane).unreadable},
		{name: "a clock is wrong", all: (*ControlPlane).wrongClock},
		{name: "certificates are not valid yet", all: (*ControlPlane).notValidYet, alone: nodeJudge.notValidYet},
		{name: "members that did not answer may serve", all: (*ControlPlane).undetermined},
		{name: "a manifest names another directory", etcd: true, all: (*ControlPlane).misplaced, alone: nodeJudge.misplaced},
		{name: "etcd serves without the data of the cluster", all: (*ControlPlane).lost, alone: nodeJudge.lost},
		{name: NoManifest, etcd: true, blocks: true, check: "EtcdManifest", alone: nodeJudge.noManifest},
		{name: "a copy has taken the name of a member", all: (*ControlPlane).nameTaken},
		{name: "a quorum has started empty", all: (*ControlPlane).emptyQuorum},
		{name: "several clusters serve", all: (*ControlPlane).split},
		{name: "the members are unknown", all: (*ControlPlane).memberless},
		{name: "certificates have expired", all: (*ControlPlane).outdated, alone: nodeJudge.expired},
		{name: "an address has changed", etcd: true, blocks: true, all: (*ControlPlane).addressChanged, alone: nodeJudge.addressChanged},
		{name: "peer certificates are for other hosts", all: (*ControlPlane).wrongPeerCertificates},
		{name: "members have different data", etcd: true, alone: nodeJudge.differing}, // for all nodes, hasQuorum checks this
		{name: "a machine was reset", find: (*ControlPlane).findReset},
		{name: "a node is not a member", find: (*ControlPlane).findOutside},
		{name: "a node has the name of another member", all: (*ControlPlane).nameInUse},
		{name: "a quorum serves", all: (*ControlPlane).hasQuorum},
		{name: "etcd is down", etcd: true, all: (*ControlPlane).noQuorum, alone: nodeJudge.etcdDown},
		{name: "the etcds of other hosts do not serve", alone: nodeJudge.elsewhere},

		{name: "etcd has --force-new-cluster", etcd: true, blocks: true, check: "EtcdFlags", minor: (*Report).forced},
		{name: "the database is full", etcd: true, minor: (*Report).noQuotaLeft},
		{name: "the data of an etcd cannot be read", etcd: true, minor: (*Report).dataUnread},
		{name: "etcd runs without its manifest", etcd: true, minor: (*Report).noNextStart},
		{name: "etcd runs on deleted or moved files", etcd: true, minor: (*Report).filesGone},
		{name: "etcd will use another directory after a restart", etcd: true, minor: (*Report).otherNextTime},
		{name: "a disk would be mounted over the data", etcd: true, minor: (*Report).overlaid},
		{name: "an alarm", etcd: true, minor: (*Report).alarmed},
		{name: "the host name has changed", minor: (*Report).renamed},
		{name: "the cache of the API server differs from etcd", minor: (*Report).staleCache},
		{name: "etcd crashes repeatedly", etcd: true, minor: (*Report).crashing},
		{name: "the kubelet is down", blocks: true, check: "Kubelet", minor: (*Report).kubeletDown},
		{name: "the container runtime is down", blocks: true, check: "ContainerRuntime", minor: (*Report).runtimeDown},
		{name: "the API server cannot use an etcd", minor: (*Report).unusableBackends},
		{name: "the etcd for events is down", minor: (*Report).eventsDown},
		{name: "a component is down", minor: (*Report).componentsDown},
		{name: "certificates are invalid", minor: (*Report).badCertificates},
		{name: "a file in the flags of a component is gone", minor: (*Report).noRestart},
		{name: "a controller has an old certificate", minor: (*Report).unrestarted},
		{name: "the database is nearly full", etcd: true, minor: (*Report).nearlyFull},
		{name: "the disk is full", etcd: true, minor: (*Report).diskFull},
		{name: "an earlier path has no barrier", etcd: true, minor: (*Report).noBarrier},
		{name: "an earlier path has stale files", etcd: true, minor: (*Report).staleFiles},
		{name: "an upgrade may use older data", etcd: true, minor: (*Report).olderAtUpgrade},
		{name: "a stray manifest", minor: (*Report).strayManifests},
	}
}

// appliesTo reports whether a node with this report can have the condition.
func (k condition) appliesTo(r *Report) bool { return !k.etcd || r.Role.HasEtcd() }

// problems returns the minor conditions that apply to the node, by priority.
func (r *Report) problems() (all []problem) {
	for _, k := range catalogue() {
		if k.minor != nil && k.appliesTo(r) {
			all = append(all, k.minor(r)...)
		}
	}
	return all
}

// Obstacle is a condition that prevents a restore or a rejoin on a node.
type Obstacle struct {
	Name  string // of the condition
	Check string // preflight check that reports the condition in more detail; "": none
	Advice
}

// Obstacles returns the conditions that prevent a restore or a rejoin on the node, by priority.
func (r *Report) Obstacles(runs []Run) (all []Obstacle) {
	for _, k := range catalogue() {
		switch {
		case !k.blocks || !k.appliesTo(r):
		case k.alone != nil:
			if a, holds := k.alone(nodeJudge{r, runs}); holds {
				all = append(all, Obstacle{k.name, k.check, a})
			}
		default:
			if minor := k.minor(r); len(minor) > 0 {
				all = append(all, Obstacle{k.name, k.check, minor[0].advice("")})
			}
		}
	}
	return all
}

// NoManifest is the Obstacle.Name for a node without a manifest of etcd. kubeadm can create the manifest.
const NoManifest = "etcd has no manifest"

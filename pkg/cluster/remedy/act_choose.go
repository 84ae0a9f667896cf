package remedy

import (
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
)

// blockage records which actions cannot follow, because an earlier one is left out.
type blockage struct {
	all   bool
	nodes []string
}

func (b *blockage) has(node string) bool { return b.all || slices.Contains(b.nodes, node) }

// add records an action that is left out. Most actions only matter to their own node. The ones that take an etcd away, and the
// conditions for the user, also protect the other nodes.
func (b *blockage) add(a decision.Action) {
	onlyShows := a.Is(decision.ShowLog, decision.ShowData, decision.ShowDiskUse, decision.FixEtcd, decision.FixProgram, decision.FixKubelet,
		decision.FindManifest, decision.FindFiles)
	protects := a.Is(decision.StopEtcd, decision.MoveAside, decision.Remove)
	b.nodes = append(b.nodes, a.Node)
	b.all = b.all || protects || !onlyShows && !nodefix.Knows(a.Kind)
}

// chooseActions takes the actions that need no person, if there are any. tried has those that were carried out or refused before.
func (r *Remedy) chooseActions(tried []decision.Action) {
	plane := r.Plane
	if len(plane.Runs) > 0 {
		return
	}

	r.take(plane.Decision().Actions, tried)
	if len(r.Actions) == 0 {
		for _, n := range slices.DeleteFunc(plane.Removable(), func(n *topology.Node) bool { return !n.Asserted() }) {
			r.take([]decision.Action{removalOf(n)}, tried)
		}
	}
	if len(r.Actions) == 0 {
		for _, actions := range plane.SideActions() {
			r.take(r.beforeQuorumLoss(actions), tried)
		}
	}

	onlyHurries := !slices.ContainsFunc(r.Actions, func(a *Action) bool {
		return !a.Decided().Is(decision.RestartKubelet, decision.RestartComponent)
	})
	if onlyHurries && plane.Booting() { // time does the same
		r.Actions = nil
	}
	if len(r.Actions) > 0 {
		r.Kind = Act
	}
}

// startRuntimes replaces a restore or a rejoin by the start of the container runtimes that it needs. Their kubelets must not run,
// because etcd would start with its old data, or with none. The run starts them later.
func (r *Remedy) startRuntimes(tried []decision.Action) {
	d := r.Plane.Decision()
	if r.Plane.Booting() || len(r.Plane.Runs) > 0 {
		return
	}

	first := &Remedy{Kind: Act, Plane: r.Plane}
	for _, n := range r.Plane.Nodes {
		rejoins := r.Kind == Manual && d.Goal == decision.ToRejoin && d.HasOn(n.Name, decision.Rejoin)
		if (r.Kind == Restore || rejoins) && n.Report != nil && n.Report.RunLacksRuntime() {
			first.take([]decision.Action{{Kind: decision.StartRuntime, Node: n.Name, Arg: decision.WithoutKubelet}}, tried)
		}
	}
	if len(first.Actions) > 0 {
		*r = *first
	}
}

// beforeQuorumLoss returns the actions before the first restart of a member that the quorum needs while another one is down.
func (r *Remedy) beforeQuorumLoss(actions []decision.Action) []decision.Action {
	at := slices.IndexFunc(actions, r.PausesCluster)
	if v := r.Plane.Verdict; at < 0 || v.Serving == v.Voters {
		return actions
	}
	return actions[:at]
}

// PausesCluster reports whether the cluster has no quorum while an action restarts a member.
func (r *Remedy) PausesCluster(a decision.Action) bool {
	return r.restartsServing(a) && r.Plane.NeededForQuorum(r.Plane.Node(a.Node))
}

func (r *Remedy) restartsServing(a decision.Action) bool {
	n := r.Plane.Node(a.Node)
	return n != nil && n.State == topology.Serving && nodefix.RestartsEtcd(n.Report, a)
}

// has reports whether the remedy has an action for which matches returns true.
func (r *Remedy) has(matches func(decision.Action) bool) bool {
	return slices.ContainsFunc(r.Actions, func(a *Action) bool { return matches(a.Decided()) })
}

// mayFollow reports whether an action is safe after those that the remedy has.
func (r *Remedy) mayFollow(a decision.Action) bool {
	// The kubelet may restart etcd long after an action has ended, so only the next diagnosis shows that a member is back.
	restartsOther := func(earlier decision.Action) bool { return earlier.Node != a.Node && r.restartsServing(earlier) }
	if r.restartsServing(a) && r.has(restartsOther) {
		return false
	}

	repairsManifest := func(earlier decision.Action) bool {
		return earlier.Node == a.Node && earlier.Is(decision.RestoreManifest, decision.MoveStray) &&
			nodefix.RestartsEtcd(r.Plane.Node(a.Node).Report, earlier)
	}
	return !nodefix.StartsKubelet(a) || !r.Plane.Node(a.Node).Report.LacksOneManifest() || r.has(repairsManifest)
}

func removalOf(n *topology.Node) decision.Action {
	return decision.Action{Kind: decision.Remove, Node: n.Name, Arg: n.Member.ID}
}

// take adds the actions at the beginning of a list. It leaves out a node whose first action was tried, so that none is repeated
// without a new reason.
func (r *Remedy) take(actions, tried []decision.Action) {
	var blocked blockage
	for i, a := range actions {
		hasBegun := slices.ContainsFunc(r.Actions, func(earlier *Action) bool { return earlier.Node == a.Node })
		isNew := hasBegun || !slices.Contains(tried, a)
		switch {
		case blocked.all:
			return
		case a.Is(decision.Afterwards):
			r.Afterwards = append(r.Afterwards, a.Arg)
		case blocked.has(a.Node):
			blocked.add(a)
		case !isNew, r.check(a) != nil, !r.mayFollow(a), a.Is(decision.StopEtcd) && !leadsOn(actions[i:]):
			blocked.add(a)
		case !slices.ContainsFunc(r.Actions, func(earlier *Action) bool { return earlier.Decided() == a }):
			r.Actions = append(r.Actions, &Action{Node: a.Node, Kind: a.Kind, Arg: a.Arg, Result: Planned})
		}
	}
}

// leadsOn reports whether the first action after some stops needs no person. Otherwise, recover would only leave etcd stopped.
func leadsOn(actions []decision.Action) bool {
	next := slices.IndexFunc(actions, func(a decision.Action) bool { return !a.Is(decision.StopEtcd) })
	return next >= 0 && nodefix.Knows(actions[next].Kind)
}

// errNoAccess is returned for an action on a node that this program cannot change.
var errNoAccess = errors.New("it has no connection to that machine")

// check applies the rules that need all reports. Its error continues "recover does not do this, because". The node applies its
// own rules again before it acts.
func (r *Remedy) check(a decision.Action) error {
	n := performerOf(r.Plane, a)
	if n == nil || n.Report == nil || n.Report.Etcd.Runner().ByController() {
		return errNoAccess
	}
	if n.Excluded || n.Asserted() {
		return errors.New("you have excluded that node, or asserted that it is destroyed")
	}
	if err := nodefix.Check(n.Report, a); err != nil {
		return err
	}

	switch {
	case a.Is(decision.Remove):
		if member := r.Plane.Node(a.Node); !member.Asserted() || !slices.Contains(r.Plane.Removable(), member) {
			return errors.New("the member is not known to be gone")
		}
		return nil
	case a.Is(decision.StopEtcd, decision.MoveAside):
		return nil
	case a.Is(decision.SetDataDir): // the report describes the wrong directory, so the node checks the right one
	case n.NamesOldData():
		return errors.New("etcd would use the data from before a restore")
	case !nodefix.MayStartEtcd(n.Report, a):
	case n.State == topology.NoData, n.State == topology.Damaged:
		return errors.New("etcd would start without intact data")
	case n.State == topology.Stopped && !a.Is(decision.SetFlag) && !r.quorumIsPossible():
		return errors.New("too few members answer for a quorum")
	}
	if r.Plane.IsOutsider(n) {
		return errors.New("its etcd is not a member of the current cluster")
	}
	return nil
}

// quorumIsPossible reports whether a member serves, or the members with usable data are a quorum. Otherwise a start ends no
// outage, and a node that does not answer may know of a later restore.
func (r *Remedy) quorumIsPossible() bool {
	usable := []topology.State{topology.Stopped, topology.NoLeader, topology.Hanging, topology.NoAnswer}
	count := 0
	for _, n := range r.Plane.Nodes {
		if n.Voter() && !n.Excluded && !n.Asserted() && slices.Contains(usable, n.State) {
			count++
		}
	}
	return r.Plane.Verdict.Serving > 0 || count >= r.Plane.Verdict.Quorum
}

// Removals returns the remedy that would remove the members whose machines may be gone, if the user named them.
func Removals(plane *topology.ControlPlane) *Remedy {
	r := &Remedy{Kind: Act, Plane: plane}
	for _, n := range plane.Removable() {
		if a := removalOf(n); !n.Asserted() && performerOf(plane, a) != nil {
			r.Actions = append(r.Actions, &Action{Node: a.Node, Kind: a.Kind, Arg: a.Arg, Result: Planned})
		}
	}
	return r
}

// RestartStalled returns the remedy that restarts the followers which have applied no entry of their leader's term. That is normal
// just after an election, so the caller needs other evidence, too. Its kind is Manual if there is nothing to restart.
func RestartStalled(plane *topology.ControlPlane, tried []decision.Action) *Remedy {
	r := &Remedy{Kind: Manual, Plane: plane, afterChecks: true}
	if r.take(Stalled(plane), tried); len(r.Actions) > 0 {
		r.Kind = Act
	}
	return r
}

// Stalled returns the actions of RestartStalled. A member that still refuses the entries afterwards has to rejoin.
func Stalled(plane *topology.ControlPlane) (actions []decision.Action) {
	serving := slices.DeleteFunc(slices.Clone(plane.Nodes), func(n topology.Node) bool { return n.State != topology.Serving })
	var term uint64
	for _, n := range serving {
		term = max(term, n.Report.Health.Term)
	}

	for _, n := range serving {
		if n.Report.Health.Term != term {
			actions = append(actions, decision.Action{Kind: decision.RestartComponent, Node: n.Name, Arg: nodesetup.EtcdComponent})
		}
	}
	return actions
}

// stillActs reports whether the remedy of a later survey has all actions of r.
func (r *Remedy) stillActs(now *Remedy) bool {
	if r.afterChecks && now.Kind == Nothing {
		now = RestartStalled(now.Plane, nil)
	}
	return !slices.ContainsFunc(r.Actions, func(a *Action) bool {
		return !slices.ContainsFunc(now.Actions, func(other *Action) bool { return other.Decided() == a.Decided() })
	})
}

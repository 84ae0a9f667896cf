package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// held records which steps have to wait, because an earlier one is not taken.
type held struct {
	all   bool
	nodes []string
}

func (h *held) has(s decision.Step) bool { return h.all || slices.Contains(h.nodes, s.On) }

// add records a step that is not taken.
func (h *held) add(s decision.Step) {
	switch s.Holds() {
	case decision.AllSteps:
		h.all = true
	case decision.SameNode:
		h.nodes = append(h.nodes, s.On)
	}
}

// chooseActions takes the fixes that need no person, if there are any. tried has those that were carried out or refused before.
func (r *Remedy) chooseActions(tried []decision.Step) {
	plane := r.Plane
	if len(plane.Runs) > 0 {
		return
	}

	r.take(plane.Decision().Steps, tried)
	if len(r.Actions) == 0 {
		for _, n := range plane.Removable() {
			r.take(plane.Guarded([]decision.Step{removalOf(n)}), tried)
		}
	}
	if len(r.Actions) == 0 {
		for _, steps := range plane.SideSteps() {
			r.take(r.beforeQuorumLoss(steps), tried)
		}
	}

	onlyHurries := !r.has(func(s decision.Step) bool { return !s.Do.Traits().Hurries })
	if onlyHurries && plane.Booting() {
		r.Actions = nil
	}
	if len(r.Actions) > 0 {
		r.Kind = Act
	}
}

// take adds the fixes that wait for no other step. It leaves out a node whose first fix was tried, so that none is repeated
// without a new reason.
func (r *Remedy) take(steps, tried []decision.Step) {
	var waiting held
	for _, s := range steps {
		hasBegun := r.has(func(earlier decision.Step) bool { return earlier.On == s.On })
		isNew := hasBegun || !s.IsIn(tried)
		switch {
		case !s.IsFix(), s.Refusal != nil, waiting.has(s), !isNew, !r.mayFollow(s):
			waiting.add(s)
		case !r.has(s.Same):
			r.Actions = append(r.Actions, newAction(s))
		}
	}
}

// has reports whether the remedy has an action whose step matches.
func (r *Remedy) has(matches func(decision.Step) bool) bool {
	return slices.ContainsFunc(stepsOf(r.Actions), matches)
}

// mayFollow reports whether a fix is safe after those that the remedy has.
func (r *Remedy) mayFollow(s decision.Step) bool {
	// The kubelet may restart etcd long after an action has ended, so only the next diagnosis shows that a member is back.
	restartsOther := func(earlier decision.Step) bool { return earlier.On != s.On && r.restartsServing(earlier) }
	if r.restartsServing(s) && r.has(restartsOther) {
		return false
	}
	if s.Do.Traits().Etcd != decision.ThroughKubelet {
		return true
	}

	report := r.Plane.Node(s.On).Report
	repairsManifest := func(earlier decision.Step) bool {
		return earlier.On == s.On && report.ReachOf(earlier.Do) == decision.RepairsEtcd
	}
	return !report.LacksOneManifest() || r.has(repairsManifest)
}

// beforeQuorumLoss returns the steps before the first restart of a member that the quorum needs while another one is down.
func (r *Remedy) beforeQuorumLoss(steps []decision.Step) []decision.Step {
	at := slices.IndexFunc(steps, r.pausesCluster)
	if v := r.Plane.Verdict; at < 0 || v.Serving == v.Voters {
		return steps
	}
	return steps[:at]
}

// pausesCluster reports whether the cluster has no quorum while a fix restarts a member.
func (r *Remedy) pausesCluster(s decision.Step) bool {
	return r.restartsServing(s) && r.Plane.NeededForQuorum(r.Plane.Node(s.On))
}

func (r *Remedy) restartsServing(s decision.Step) bool {
	n := r.Plane.Node(s.On)
	return n != nil && n.State == topology.Serving && n.Report.RestartsEtcd(s.Do)
}

func removalOf(n *topology.Node) decision.Step {
	return decision.Step{On: n.Name, Do: decision.RemoveMember{ID: n.Member.ID}}
}

// restartStalled returns the remedy that restarts the followers which have applied no entry of their leader's term. That is normal
// just after an election, so the caller needs other evidence, too. Its kind is Manual if there is nothing to restart.
func restartStalled(plane *topology.ControlPlane, tried []decision.Step) *Remedy {
	r := &Remedy{Kind: Manual, Plane: plane, afterChecks: true}
	r.take(stalled(plane), tried)
	if len(r.Actions) > 0 {
		r.Kind = Act
	}
	r.computeEffect()
	return r
}

// stalled returns the steps of restartStalled. A member that still refuses the entries afterwards has to rejoin.
func stalled(plane *topology.ControlPlane) (steps []decision.Step) {
	serving := slices.DeleteFunc(slices.Clone(plane.Nodes), func(n topology.Node) bool { return n.State != topology.Serving })
	var term uint64
	for _, n := range serving {
		term = max(term, n.Report.Health.Term)
	}

	for _, n := range serving {
		if n.Report.Health.Term != term {
			steps = append(steps, decision.Step{On: n.Name, Do: decision.Restart{Component: nodesetup.EtcdComponent}})
		}
	}
	return plane.Guarded(steps)
}

// stillActs reports whether the remedy of a later survey has all actions of r.
func (r *Remedy) stillActs(now *Remedy) bool {
	if r.afterChecks && now.Kind == Nothing {
		now = restartStalled(now.Plane, nil)
	}
	hasNewRisk := slices.ContainsFunc(now.Risks, func(risk Risk) bool { return !slices.Contains(r.Risks, risk) })
	return !hasNewRisk && !r.has(func(s decision.Step) bool { return !now.has(s.Same) })
}

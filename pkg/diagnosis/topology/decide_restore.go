package topology

import (
	"path"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// This file builds the step of a restore. recover carries it out if nothing has to precede it. Its commands remain for the user.

// restoring describes a restore.
type restoring struct {
	state   string // of the control plane
	onlyIf  string // the condition for the restore; may be ""
	earlier advice // precedes it

	protect []step // keep crashing members from overwriting their data
	history []step // save the history of an etcd whose keys a client has deleted

	unlock   []*Node
	save     []step // make the snapshot
	prepare  []step // what a person has to fix after that
	snapshot string // see decision.Plan
}

// thenRestore returns the earlier advice, and a restore from the member of a salvage, or else from other data. It adds sentences
// about the work that has to precede the restore. sourceClauses has those about the data.
func (c *ControlPlane) thenRestore(r restoring, s *Salvage) advice {
	r.earlier.ComparesMembers = true
	if solitary := c.solitaryInTheWay(); len(solitary) > 0 {
		a := r.beginning()
		a.OnlyIf(r.onlyIf, moveAllAside(solitary, r.onlyIf == ""))
		return a
	}

	r.earlier.NeedsSource = true
	if s == nil {
		best := c.bestSource()
		r.save = best.save
		r.snapshot = best.snapshot
		return c.restore(r)
	}
	r.unlock = c.toUnlock(s)
	r.save = []step{do(decision.Save{})}
	r.prepare = c.fixKubelets(r.earlier).Steps
	return c.restore(r)
}

// sourceClauses returns the clauses about the data of thenRestore.
func (c *ControlPlane) sourceClauses(s *Salvage) []string {
	if solitary := c.solitaryInTheWay(); len(solitary) > 0 {
		return []string{"before a restore, move the data of " + list(solitary) + " aside, because etcd would serve it as a separate cluster"}
	}
	if s == nil {
		return c.otherDataClauses()
	}
	return nil
}

// beginning returns the advice before the restore, for a user who has to do more than run recover.
func (r restoring) beginning() advice {
	a := taking(slices.Concat(r.protect, r.history)...)
	a.Append(r.earlier)
	return a
}

// restore returns the advice that ends with a restore.
func (c *ControlPlane) restore(r restoring) advice {
	var byHand advice
	for _, n := range r.unlock {
		byHand.Append(n.stopByHand())
	}
	byHand.Add(slices.Concat(r.save, r.prepare)...)
	plan := c.plan(r.snapshot, r.state, r.earlier)
	byHand.Append(plan)

	var last advice
	last.OnlyIf(r.onlyIf, byHand)
	without := decision.RestoreWithout{OnlyIf: r.onlyIf, Exclude: c.StillToExclude(), Destroyed: c.toDestroy(r.state), Unlocks: len(r.unlock) > 0}
	isPlanned := plan.Has(decision.Is[decision.Plan], decision.Is[decision.LeaveOut]) && r.state != StateSplit
	isNext := r.onlyIf == "" && len(r.earlier.Steps)+len(r.prepare) == 0 && plan.Only(decision.Is[decision.Plan])

	switch {
	case isPlanned && len(without.Exclude)+len(without.Destroyed) > 0:
		if len(without.Destroyed) > 0 { // that is stricter than any other condition
			without.OnlyIf = c.GoneCondition(without.Destroyed)
		}
		last.Steps = []step{{Do: without, Otherwise: last.Steps}}
	case isPlanned && isNext:
		return c.restoreByRecover(r, last)
	}

	a := r.beginning()
	a.Append(last)
	return a
}

// restoreByRecover returns the advice for a restore that needs no person, given its commands.
func (c *ControlPlane) restoreByRecover(r restoring, byHand advice) advice {
	a := r.beginning()
	a.Append(byHand)
	restore := decision.Restore{Unlock: names(r.unlock), Protect: r.protect, Deleted: len(r.history) > 0}
	last := step{Do: restore, Otherwise: a.Steps}

	a.Steps = nil
	for _, n := range c.reporting((*Report).runLacksRuntime) {
		a.Append(forNode(n.Name, startRuntimeAlone()))
	}
	a.Add(last)
	return a
}

// GoneCondition returns the condition for a command that gives up machines.
func (c *ControlPlane) GoneCondition(members []string) string {
	answers := func(name string) bool {
		n := c.Node(name)
		return n != nil && n.Report != nil
	}

	switch {
	case slices.ContainsFunc(members, answers):
		return "only if etcd will never run with its old data on " + notation.List(members) + " again"
	case len(members) == 1:
		return "only if " + members[0] + " is gone permanently, with its disk"
	}
	return "only if " + notation.List(members) + " are gone permanently, with their disks"
}

// plan returns the advice to plan the restore of a snapshot, or the advice that has to precede that.
func (c *ControlPlane) plan(snapshot, state string, earlier advice) advice {
	unasked := c.unasked()
	switch serving := c.servingOutside(); {
	case len(unasked) > 0 && earlier.Has(decision.Is[decision.Login], decision.Is[decision.Ask]):
		return advice{}
	case len(unasked) > 0:
		return c.findOut(unasked)
	case len(serving) > 0:
		return powerOffFirst(serving)
	}

	a, possible := c.equip()
	left := c.mayContinue()
	switch {
	case !possible:
		a.Add(task("these machines were reset: rebuild the cluster, as in the runbook: " + hint.Help("control-plane-lost").String()))
		return a
	case len(left) == 0:
		a.Then(decision.Plan{Snapshot: snapshot})
		return a
	}

	a.Then(decision.LeaveOut{})
	if state != StateUnknown && len(existing(c.hiddenNodes(true))) < c.Verdict.Quorum { // otherwise the decision names the condition
		a.Sayf("A restore without %s needs your confirmation that the old data will never run there again.", notation.List(left))
	}
	return a
}

// powerOffFirst returns the advice for nodes whose API servers would keep serving next to a restored cluster. It has no command,
// because they may be the last ones that serve.
func powerOffFirst(serving []*Node) (a advice) {
	for _, n := range serving {
		if n.Report.Etcd.Error != "" { // it will need the manifest to rejoin
			a.Append(n.findManifest())
		}
	}

	a.Add(task("to restore, power off "+list(serving)+", then"), lookAgain()) // a node that is off may have another name in the command plan
	a.Sayf("For a restore, %s must be powered off, because the restore does not stop the API server there.", list(serving))
	return a
}

// equip returns the advice after which every node in a restore has a manifest of etcd. Nodes on which
// kubeadm reset was run cannot be restored: possible is false if there are no other nodes.
func (c *ControlPlane) equip() (a advice, possible bool) {
	excluded, _ := c.ToLeaveOut()
	var reset, able int
	for i := range c.Nodes {
		n := &c.Nodes[i]
		switch {
		case n.Excluded || n.Report == nil:
		case n.Report.cleared():
			reset++
		default:
			able++
			if n.Report.Etcd.Error != "" && !slices.Contains(excluded, n.Name) {
				a.Append(n.findManifest())
			}
		}
	}
	return a, able > 0 || reset == 0
}

// fixKubelets returns the advice for the kubelets that a restore cannot start, unless earlier advice is about their nodes.
func (c *ControlPlane) fixKubelets(earlier advice) (a advice) {
	for _, n := range c.keptIn(Stopped, NoLeader, Hanging, Damaged, Foreign, NoData) {
		r := n.Report
		isBroken := r.Etcd.Runner().ByKubelet() && r.kubelet().IsAbsent() && r.whyNoPods().needsFix() && !r.cleared()
		mayBeginEmpty := (n.State == NoData || r.Data.NoLog) && !r.waitsForData()
		if isBroken && !mayBeginEmpty && !earlier.HasOn(n.Name, decision.Is[decision.Manual]) {
			a.Append(forNode(n.Name, r.fixKubelet()...))
		}
	}
	return a
}

// toUnlock returns the running members that have to stop, because their data directories are needed. An etcd that starts without a
// quorum sends no snapshot, a snapshot lacks the tail of the WAL, and save does not read a directory that is in use.
func (c *ControlPlane) toUnlock(s *Salvage) []*Node {
	switch from := c.Node(s.From); {
	case from.Report.Etcd.Runner().ByController(): // save copies the data of a StatefulSet's member
	case s.Provable, c.behindDamaged(s):
		return c.votersIn(Hanging, NoLeader)
	case from.State == Hanging:
		return c.votersIn(Hanging)
	}
	return nil
}

// salvageOlder returns the step that makes a snapshot from another directory of a node, and the name of that snapshot. No etcd
// uses the parent of kubeadm's copy, so that snapshot can stay on the node.
func (n *Node) salvageOlder(dir string) (salvage step, snapshot string) {
	stays := slices.ContainsFunc(n.Report.BackupData, func(f Found) bool { return f.Path == dir })
	salvage = step{On: n.Name, Do: decision.Salvage{Dir: dir, Stays: stays}}
	if stays {
		return salvage, notation.NodePath{Node: n.Name, File: dir + ".db"}.String()
	}
	return salvage, path.Base(dir) + ".db"
}

package topology

import (
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// noQuorum is the last condition: the cluster has no quorum.
func (c *ControlPlane) noQuorum() *decision.Decision {
	v := &c.Verdict
	running := len(c.runningIn(Serving, NoLeader, Hanging))

	var a advice
	switch {
	case running >= v.Quorum:
	case v.Voters == 1:
		a.Say("etcd is down.")
	case len(c.blankClause()) > 0:
		a.Sayf("%d of %d members running with their data: quorum lost.", running, v.Voters)
	default:
		a.Sayf("%d of %d members running: quorum lost.", running, v.Voters)
	}
	a.Append(c.wayBack())
	a.Reasons = causesFirst(a.Reasons, c.inSentences(saying(stoppedClauses(c.keptIn(Stopped))...)).Reasons)

	mayBeSlow := c.enoughRun() && len(c.runningIn(Hanging)) > 0 && len(c.distrustedHanging()) == 0
	if mayBeSlow && !c.refused {
		return a.In(StateUnknown)
	}
	return a.In(StateDown)
}

// running returns the number of voters whose etcd runs, and may take part in a quorum.
func (c *ControlPlane) running() int { return len(c.runningIn(Serving, NoLeader, Hanging, NoAnswer)) }

func (c *ControlPlane) enoughRun() bool { return c.running() >= c.Verdict.Quorum }

// distrustedHanging returns the voters that do not answer because their certificates have expired.
func (c *ControlPlane) distrustedHanging() []*Node {
	return reportingIn(c.runningIn(Hanging), (*Report).distrusted)
}

// wayBack returns the advice that brings the cluster back while it has no quorum.
func (c *ControlPlane) wayBack() advice {
	if old := c.distrustedHanging(); len(old) > 0 {
		a := c.renew(old)
		a.Sayf("The certificates on %s are no longer valid: %s.", list(old), old[0].Report.expiredClause(old[0].Report.old()))
		return a
	}
	if c.enoughRun() {
		return c.findWhyLeaderless()
	}

	back := c.comeBack()
	a := saying(c.blankClause()...)
	a.ComparesMembers = true
	a.Append(back.advice)
	if back.sure {
		return c.inSentences(a)
	}

	s := c.Salvage()
	silent := c.unreached()
	all := c.protect(s)
	all.Append(a)
	if len(silent) > 0 {
		all.Append(c.findOut(silent))
	}
	all.Say(c.salvageClause(s))
	return c.inSentences(c.thenRestore(all, s, lastResort(silent, back.possible)))
}

// findWhyLeaderless returns the advice if enough members run for a quorum, and have none.
func (c *ControlPlane) findWhyLeaderless() (a advice) {
	if hanging := c.runningIn(Hanging); len(hanging) > 0 {
		if slices.ContainsFunc(hanging, func(n *Node) bool { return n.Report.whyStopped().explainsHanging() }) {
			a = start(c.keptIn(Stopped)...)
			a.Say(c.inSentences(saying(stoppedClauses(c.keptIn(Stopped))...)).Reasons...)
		}
		a.Append(findWhyMute(hanging))
		return a
	}

	a = showLogs(c.runningIn(Serving, NoLeader, NoAnswer)[0])
	a.Then(decision.Watch)
	a.Sayf("%d of %d members are running without a leader: they may not reach each other on their peer ports.", c.running(), c.Verdict.Voters)
	return a
}

// lastResort returns the condition for a restore: the nodes that do not answer are off, and no other
// step has helped.
func lastResort(silent []*Node, tried bool) string {
	prefix := "only if "
	if tried {
		prefix += "that does not help, and "
	}
	switch {
	case len(silent) > 0:
		return prefix + list(silent) + " " + english.PluralWord(len(silent), "is off, and stays off", "are off, and stay off")
	case tried:
		return "if that does not help"
	}
	return ""
}

// thenRestore returns advice that ends with a restore, from the member of a salvage if there is one. It adds clauses about the
// other sources. condition is the condition for the restore; with "", the restore is the goal.
func (c *ControlPlane) thenRestore(a advice, s *Salvage, condition string) advice {
	a.ComparesMembers = true
	if condition != "" {
		a.Add(decision.LastResort, "", condition)
	}
	if aside := c.moveSolitaryAside(); len(aside.Actions) > 0 {
		a.Append(aside)
		return a
	}

	if s == nil {
		a.Append(c.restoreOtherData())
	} else {
		a.Append(c.unlock(s))
		a.Then(decision.SaveMember)
		a.Append(c.fixKubelets(a))
		a.Then(decision.Plan)
	}

	a.NeedsSource = true
	a.Goal = decision.ByHand
	if condition == "" {
		a.Goal = decision.ToRestore
	}
	return a
}

// fixKubelets returns the advice for the kubelets that a restore cannot start, unless earlier advice has it.
func (c *ControlPlane) fixKubelets(earlier advice) (a advice) {
	for _, n := range c.keptIn(Stopped, NoLeader, Hanging, Damaged, Foreign, NoData) {
		r := n.Report
		isBroken := r.Etcd.Runner().ByKubelet() && r.kubelet().IsAbsent() && r.whyNoPods().needsFix() && !r.cleared()
		mayBeginEmpty := (n.State == NoData || r.Data.NoLog) && !r.waitsForData()
		if isBroken && !mayBeginEmpty && !earlier.HasOn(n.Name, decision.FixKubelet, decision.DisableSwap) {
			a.Append(n.startKubelet())
		}
	}
	return a
}

// unlock returns the advice that stops the running members, if their data directories are needed. An etcd that starts without a
// quorum sends no snapshot, a snapshot lacks the tail of the WAL, and save does not read a directory that is in use.
func (c *ControlPlane) unlock(s *Salvage) (a advice) {
	from := c.Node(s.From)
	switch {
	case from.Report.Etcd.Runner().ByController(): // save copies the data of a StatefulSet's member
	case s.Provable, c.behindDamaged(s):
		a.On(decision.Unlock, names(c.votersIn(Hanging, NoLeader))...)
	case from.State == Hanging:
		a.On(decision.Unlock, names(c.votersIn(Hanging))...)
	}
	return a
}

// causesFirst moves the sentences that are causes to the beginning.
func causesFirst(sentences, causes []string) []string {
	follows := func(text string) int { return oneIf(!slices.Contains(causes, text)) }
	return slices.SortedStableFunc(slices.Values(sentences), func(a, b string) int { return follows(a) - follows(b) })
}

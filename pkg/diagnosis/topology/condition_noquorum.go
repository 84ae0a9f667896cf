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
	a.Append(c.wayBack(StateDown))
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

// wayBack returns the advice that brings the cluster back while it has no quorum, and is in a state. history has the steps that
// save keys which a client has deleted.
func (c *ControlPlane) wayBack(state string, history ...step) advice {
	a := taking(history...)
	if old := c.distrustedHanging(); len(old) > 0 {
		a.Append(c.renew(old))
		a.Sayf("The certificates on %s are no longer valid: %s.", list(old), old[0].Report.expiredClause(old[0].Report.old()))
		return a
	}
	if c.enoughRun() {
		a.Append(c.findWhyLeaderless())
		return a
	}

	back := c.comeBack()
	if !back.sure {
		return c.inSentences(c.restoreAfter(back, restoring{state: state, history: history}))
	}

	a.ComparesMembers = true
	a.Say(c.blankClause()...)
	a.Append(back.advice)
	return c.inSentences(a)
}

// restoreAfter returns the advice that ends with a restore, after all that may make it unnecessary. Its reasons are clauses.
func (c *ControlPlane) restoreAfter(back comeback, r restoring) advice {
	s := c.Salvage()
	silent := c.unreached()
	r.onlyIf = lastResort(silent, back.possible)
	r.protect = c.protect(s)
	if len(r.protect) > 0 {
		r.earlier.Say(restartsHarm)
	}

	r.earlier.Say(c.blankClause()...)
	r.earlier.Append(back.advice, c.findOut(silent))
	r.earlier.Say(c.salvageClause(s))
	r.earlier.Say(c.sourceClauses(s)...)
	return c.thenRestore(r, s)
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
	a.Add(watch())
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

// causesFirst moves the sentences that are causes to the beginning.
func causesFirst(sentences, causes []string) []string {
	follows := func(text string) int { return oneIf(!slices.Contains(causes, text)) }
	return slices.SortedStableFunc(slices.Values(sentences), func(a, b string) int { return follows(a) - follows(b) })
}

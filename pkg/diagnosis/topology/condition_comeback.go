package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// comeback is a way to bring the quorum back without any loss. Its reasons are clauses.
type comeback struct {
	advice
	possible bool // it may help
	sure     bool // it brings back enough members, so no restore has to follow
}

// comeBack searches for stopped members that can restore the quorum.
func (c *ControlPlane) comeBack() comeback {
	stopped := slices.DeleteFunc(c.keptIn(Stopped), func(n *Node) bool { // no program would start these members
		return n.Report.cleared() || n.Report.rejected()
	})
	if text := c.rememberFirst(c.running(), stopped, existing(c.hiddenNodes(true))); text != "" {
		return comeback{advice: saying(text), possible: true}
	}
	if a, applies := c.startRefusing(stopped); applies {
		return comeback{advice: a, possible: true, sure: true}
	}

	missing := c.Verdict.Quorum - c.running()
	unstarted := c.neverStarted()
	stripped := reportingIn(c.keptIn(Stopped), (*Report).stripped)

	var a advice
	switch {
	case len(stopped) >= missing:
		return c.startQuorum(stopped)
	case len(unstarted) > 0 && len(stopped)+len(unstarted) >= missing:
		a.Append(start(stopped...), c.startFirst(unstarted))
	case len(stopped) > 0 && len(c.unreached()) > 0:
		a = stopBefore(c.blankVoters(), start(stopped...))
		a.Say(stoppedClauses(stopped)...)
	case len(stripped) > 0 && len(stopped)+len(stripped) >= missing:
		a = start(stopped...)
		for _, n := range stripped {
			a.Append(n.findFiles())
		}
		a.Add(lookAgain())
		a.Say(stoppedClauses(stopped)...)
		a.Sayf("etcd cannot start on %s without the files in %s", list(stripped), nodesetup.KubernetesDir)
	default:
		return comeback{}
	}
	return comeback{advice: a, possible: true}
}

// startQuorum returns the way back if the stopped members complete a quorum.
func (c *ControlPlane) startQuorum(stopped []*Node) comeback {
	a := c.startAll(stopped)
	a.Say(stoppedClauses(stopped)...)

	doubt := c.doubtAbout(stopped)
	comesBack := func(n *Node) bool { return n.Report.willStart() }
	if doubt == "" { // a restore would not remove any other cause
		comesBack = func(n *Node) bool { return !n.Report.mayEndForData() }
	}

	started := c.running()
	for _, n := range stopped {
		started += oneIf(comesBack(n))
	}
	sure := started >= c.Verdict.Quorum

	data, _ := dataClause(stopped)
	unexplained := slices.ContainsFunc(stopped, func(n *Node) bool {
		return n.Report.whyStopped() == crashing && !n.Report.failure().DataDenied
	})
	switch {
	case doubt != "":
		a.Say("a start may end the outage, but " + doubt)
	case !sure, slices.ContainsFunc(stopped, (*Node).mayEndForData):
		a.Say(data + mayBeAboutData)
	case unexplained:
		a.Say(data + ": fix the error in the log")
	default:
		a.Say(data + ", so no restore is needed")
	}
	return comeback{advice: a, possible: true, sure: sure}
}

// startAll returns the steps that start the stopped members of a quorum.
func (c *ControlPlane) startAll(stopped []*Node) (a advice) {
	if condition := c.conditionForStart(); condition != "" {
		var starts advice
		for _, n := range stopped {
			starts.Append(forNode(n.Name, n.Report.startByHand()...))
		}
		starts.Add(lookAgain())
		a.OnlyIf(condition, starts)
		return a
	}

	a = start(stopped...)
	a.Then(decision.Wait{})
	if c.endAlike(stopped) {
		return a
	}
	return stopBefore(c.blankVoters(), a) // the first one that starts can be elected with the vote of a member without data
}

// mayBeAboutData continues the clause that the data of stopped members is intact.
const mayBeAboutData = " as far as a check can show, but the error may be about the data"

// endAlike reports whether the stopped members are all voters that may have data, and their logs end with the same entry.
func (c *ControlPlane) endAlike(stopped []*Node) bool {
	for _, n := range stopped {
		first, log := stopped[0].Report.Data.Log, n.Report.Data.Log
		if log.LastTerm != first.LastTerm || log.LastIndex != first.LastIndex {
			return false
		}
	}
	return len(stopped)+len(c.votersIn(NoData)) == c.Verdict.Voters
}

// doubtAbout returns a clause if stopped members may lack the cluster's newest data, or "".
func (c *ControlPlane) doubtAbout(stopped []*Node) string {
	if text, intact := dataClause(stopped); !intact {
		return text
	}

	starting := slices.Concat(stopped, c.runningIn(Serving, NoLeader, Hanging, NoAnswer))
	revision := newest(starting).Report.Revision()
	if source, higher := c.dataBeyond(revision); source != "" {
		return fmt.Sprintf("the members would have revision %d, and %s has revision %d", revision, source, higher)
	}
	return ""
}

// dataBeyond returns a member, a directory or a snapshot with a higher revision, or "". It ignores the directories that a
// restore has replaced.
func (c *ControlPlane) dataBeyond(revision int64) (source string, higher int64) {
	for _, n := range c.votersIn(Stopped, Damaged) {
		if n.Report.Data.Revision > revision { // the log may also have writes that were never acknowledged
			return n.Name, n.Report.Data.Revision
		}
	}
	for _, s := range c.directories() {
		if !s.dir.Replaced && s.dir.Revision > revision {
			return s.dir.Path + " on " + s.node.Name, s.dir.Revision
		}
	}
	for _, l := range c.Verdict.Snapshots {
		if l.Err == nil && l.Revision > revision {
			return l.Path, l.Revision
		}
	}
	return "", 0
}

// blankVoters returns the members without data that may elect a leader which lacks the last writes.
func (c *ControlPlane) blankVoters() []*Node {
	return reportingIn(c.votersIn(NoData), func(r *Report) bool {
		mayVote := r.Data.InUse || r.lastError() != ""
		return r.waitsForData() && mayVote && !c.inPods()
	})
}

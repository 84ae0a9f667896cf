package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// accused returns the IDs of the members whose data differs from the other members, according to etcd's
// alarm CORRUPT. The ID is "" if etcd cannot name the member. etcd refuses all writes until the alarm
// is disarmed.
func (h Health) accused() (ids []string) {
	for _, text := range h.Alarms {
		if id, alarm := schema.ParseAlarmText(text); alarm == schema.AlarmCorrupt {
			ids = append(ids, notation.IDField(id))
		}
	}
	return ids
}

// differing returns the advice if the data of members differs, whether etcd has raised an alarm or not.
func (c *ControlPlane) differing() (a advice, differ bool) {
	serving := c.votersIn(Serving)
	switch {
	case len(c.ahead()) > 0:
		return c.replaceAhead(), true
	case len(serving) == 0:
		return a, false
	}

	a.Divergent = true
	if ids := serving[0].Report.Health.accused(); len(ids) > 0 {
		a.Append(c.replaceOdd(ids, true))
		return a, true
	}

	odd, differ := OddMembers(c.Hashes, c.Verdict.Voters)
	if !differ {
		odd, differ = c.oddRevisions()
	}

	switch {
	case !differ:
		return advice{}, false
	case len(odd) == 0:
		a.Append(c.undecidable())
	default:
		a.Append(c.replaceOdd(odd, false))
		a.OnlyChecked = c.needsLargeHashes()
	}
	return a, true
}

// replaceOdd returns the advice for the members with these IDs, whose data differs from the other members. To disarm an alarm is not
// enough: clients would get different answers from different members.
func (c *ControlPlane) replaceOdd(ids []string, alarm bool) (a advice) {
	v := &c.Verdict
	var odd []*Node
	others := v.Serving
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Voter() && slices.Contains(ids, n.Member.ID) {
			odd = append(odd, n)
			others -= oneIf(n.State == Serving || c.servesElsewhere(n))
		}
	}

	lead := "Clients read different values from different members: "
	lifts := ""
	if alarm {
		lead = "etcd refuses all writes: "
		lifts = ", which disarms the alarm"
	}

	differs := lead + "the data of " + list(odd) + " differs from the other members."
	them := english.PluralWord(len(odd), "it", "them")

	unidentified := slices.Contains(ids, "") // an alarm names no member
	removed := len(odd) == 0 && !unidentified
	switch {
	case v.Voters == 1 && !removed: // only the user can decide to keep the data, and a node never disarms its own alarm
		a.Add(onlyIf("if you keep this data", disarmByHand()))
		a.Say(lead+"it found different data before the other members were removed, so values may be wrong.", "Restore an earlier backup, or keep this data and disarm the alarm.")
	case removed:
		a.Add(c.disarm())
		a.Say(lead + "it found different data in a member that was removed since. Disarm that alarm.")
	case unidentified, v.Voters-len(odd) < safety.Majority(v.Voters):
		a.Say("The data of the members differs, and etcd refuses all writes, because it cannot determine which data is right.")
		a.Append(c.saveEach())
	case others < v.Quorum:
		a.Say(differs)
		a.Append(c.repair("Before you can replace " + them + ", the others need a quorum of their own"))
	case len(odd) == 1 && c.predatesOthers(odd[0]):
		a.Say(differs, "Their data is younger, so they may have started empty.")
		a.Append(c.saveOrGiveUp(odd[0], odd))
	default:
		a.Say(differs, "Replace "+them+lifts+".")
		if len(odd) > 1 { // the first one could get its data from the second one
			a.Append(removeMembers(odd...))
		}
		a.Append(c.rejoin(odd...))
	}
	return a
}

// disarm returns the step that disarms the alarms of removed members.
func (c *ControlPlane) disarm() step {
	if c.inPods() {
		return disarmByHand()
	}
	return do(decision.Disarm{})
}

// disarmByHand returns the step with which a person disarms all alarms.
func disarmByHand() step { return do(decision.Etcdctl{Args: "alarm disarm"}) }

// undecidable returns the advice if the data of members differs and neither side is a majority. The members
// that do not serve may decide which data is right, but not after one of them has received its data
// from another member.
func (c *ControlPlane) undecidable() advice {
	const needed = "A majority is needed to determine the right data"
	serving := c.votersIn(Serving)
	rest := c.votersIn(Unreached, NoReport, Unseen, Stopped, Hanging, NoLeader)
	unasked := c.votersIn(NotAsked)
	repair := c.repair(needed)
	keepsAllVotes := len(rest)+len(serving) == c.Verdict.Voters && !repair.Has(decision.Is[decision.Rejoin])

	a := saying("The data of the members differs, and clients read different values from them.")
	switch {
	case len(unasked) > 0:
		a.Say(needed + ".")
		a.Append(c.findOut(append(c.hiddenNonMembers(), unasked...)))
	case len(rest) > 0 && keepsAllVotes:
		a.Append(repair)
	default:
		a.Say("No majority shows which data is right.")
		a.Append(c.saveEach(), c.letVote())
		a.OnlyChecked = c.needsLargeHashes()
	}
	return a
}

// letVote returns the advice for the members that refuse to start next to one with other data. They may have the right data, and
// would then complete a majority.
func (c *ControlPlane) letVote() (a advice) {
	if c.inPods() {
		return a
	}

	const change = "remove the initial corrupt check from etcd's flags until the cluster is healthy"
	for _, n := range c.votersIn(Stopped) {
		if inconsistent(n.Report) {
			a.OnlyIf("or let "+n.Name+" start, so that its data can decide", forNode(n.Name, thenLookAgain(n.Report.etcdProgram().edit(change))...))
		}
	}
	return a
}

// needsLargeHashes reports whether status would miss that the data differs, because it computes no hashes at this size.
func (c *ControlPlane) needsLargeHashes() bool {
	_, revisionsDiffer := c.oddRevisions()
	return !revisionsDiffer && inUse(c.votersIn(Serving)) > MaxHashedUnasked
}

// saveEach returns the advice if only the user can decide which member has the right data.
func (c *ControlPlane) saveEach() (a advice) {
	for _, n := range c.votersIn(Serving) {
		a.On(decision.Save{Suffix: n.Name}, n.Name)
	}
	a.Say("Save the data of each member, compare the snapshots with diff, and restore the right one.")
	return a
}

// takeHashes stores the hashes of the serving voters.
func (c *ControlPlane) takeHashes(all []Hash) {
	for _, n := range c.votersIn(Serving) {
		for _, h := range all {
			if h.Member == n.Member.ID {
				c.Hashes = append(c.Hashes, h)
			}
		}
	}
}

// Uncompared returns the nodes whose data was not compared yet, and a revision that all of them have.
// It returns no nodes if there is nothing to compare, if etcd has compared the data itself, or if
// reading the data would delay the members noticeably.
func (c *ControlPlane) Uncompared() (nodes []*Node, revision int64) {
	serving := c.votersIn(Serving)
	if len(serving) < 2 || len(c.Hashes) == len(serving) || inUse(serving) > MaxHashedUnasked || len(serving[0].Report.Health.accused()) > 0 {
		return nil, 0
	}
	revision = serving[0].Report.Health.Revision
	for _, n := range serving {
		revision = min(revision, n.Report.Health.Revision)
	}
	return serving, revision
}

// inUse returns the size of the largest database, without free pages.
func inUse(nodes []*Node) (most int64) {
	for _, n := range nodes {
		most = max(most, cmp.Or(n.Report.Health.DBInUse, n.Report.Data.DBSize))
	}
	return most
}

// uncompared returns the advice for members whose data was not compared. Otherwise the verdict would
// claim more than was checked.
func (c *ControlPlane) uncompared() (a advice) {
	serving := c.votersIn(Serving)
	size := inUse(serving)
	switch {
	case len(serving) < 2:
		return a
	case len(c.Hashes) == 0 && size > MaxHashedUnasked:
		a.Then(decision.Check{})
		a.Sayf("Their data was not compared, because writes would wait while %s are read. To compare it anyway, run check.", humanize.Bytes(uint64(size)))
		return a
	case len(c.Hashes) < len(serving):
		return saying("Their data was not compared.")
	}

	for _, h := range c.Hashes {
		switch {
		case h.Error != "":
			return saying(fmt.Sprintf("Their data could not be compared: %s: %s.", c.named(h.Member), h.Error))
		case !h.Comparable(c.Hashes[0]):
			return saying("Their data could not be compared: it was just compacted.")
		}
	}
	return a
}

// named returns the name of the member with this ID.
func (c *ControlPlane) named(id string) string {
	for _, n := range c.votersIn(Serving) {
		if n.Member.ID == id {
			return n.Name
		}
	}
	return id
}

// inconsistent reports whether etcd does not start because its data differs from the other members.
// kubeadm configures etcd to check this at startup.
func inconsistent(r *Report) bool {
	return strings.Contains(r.crashes(), "found data inconsistency with peers")
}

// differing returns the advice for one node. Only the reports of all members show which data is right.
func (j nodeJudge) differing() (Advice, bool) {
	ask := commands(hint.Plugin("status").String())
	ids := j.Health.accused()
	switch {
	case inconsistent(j.Report):
		return advise(StateDown, "etcd does not start: the data of this member differs from the other members.", ask...)
	case len(ids) == 0 || !j.Health.Serves:
		return Advice{}, false
	case slices.Contains(ids, j.Data.MemberID):
		return advise(StateDegraded, "etcd refuses all writes: the data of this member differs from the other members.", ask...)
	}
	return advise(StateDegraded, "etcd refuses all writes: the data of another member differs from the other members.", ask...)
}

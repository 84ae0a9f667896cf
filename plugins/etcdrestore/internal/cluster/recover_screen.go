package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/rejoin"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// screen describes a remedy before the question.
type screen struct {
	Remedy  remedy.Kind   `json:"remedy"` // resume, rollback, fix-paths, rejoin, restore, compact or act
	Broken  string        `json:"broken"`
	Does    string        `json:"does"`
	Loses   string        `json:"loses"`
	Moves   string        `json:"moves,omitempty"` // where etcd's data moves; absent if its path stays
	Takes   string        `json:"takes"`
	WayBack string        `json:"wayBack"`
	Back    string        `json:"wayBackCommand,omitempty"`
	Risks   []remedy.Risk `json:"risks"` // that --accept has to name
	Notes   []string      `json:"notes"`
	Pause   string        `json:"pause,omitempty"` // why and how to pause Cluster API first

	Members  []string       `json:"members,omitempty"`  // that rejoin, or are defragmented
	Snapshot string         `json:"snapshot,omitempty"` // file that keeps the history before a compaction
	Source   *remedy.Source `json:"source,omitempty"`   // of a restore; absent while a running member locks its data
	Runs     []string       `json:"runs,omitempty"`     // that were started or continued

	Actions []*remedy.Action `json:"actions,omitempty"` // of the remedy act, in their order

	Serves   *remedy.Copy      `json:"serves,omitempty"`   // the data that the cluster has afterwards; absent if that is not known
	SetAside []remedy.SetAside `json:"setAside,omitempty"` // readable data that reaches further, or may have another history

	state          string
	cluster        string              // see confirmation
	routine        safety.RoutineNotes // notes that are not on the screen
	before         string              // the steps before a restore
	leftOut        []string            // nodes
	startsKubelets bool                // that is a risk

	unschedules string // see scheduledBackup.warning
	atTerminal  bool   // the user confirms with an answer, and not with flags
	introduced  string // the verdict that has preceded a question; "" if there was none
}

// screenOf returns the screen of a remedy.
func (r *recovering) screenOf(chosen *remedy.Remedy) *screen {
	if r.screens[chosen] == nil {
		r.screens[chosen] = r.newScreen(chosen.Proposed())
	}
	return r.screens[chosen]
}

func (r *recovering) newScreen(chosen *remedy.Remedy) *screen {
	v := chosen.Plane.Verdict
	members := notation.List(chosen.Members)
	s := &screen{
		Remedy:  chosen.Kind,
		Broken:  v.Message,
		Loses:   lossOf(chosen.Effect),
		Members: chosen.Members,
		Notes:   []string{},
		Pause:   pauseWarning(chosen.Plane, nil),
		state:   v.State,
		cluster: cli.DescribeCluster(&r.ClusterOptions, chosen.Plane),
		leftOut: chosen.Choice.Exclude,
	}
	s.setEffect(chosen)

	s.atTerminal = !r.Yes && !r.DryRun && output.CanAsk(r.Streams)
	if r.introduced != nil {
		s.introduced = r.introduced.Verdict.Message
	}

	if len(chosen.Stop) > 0 {
		s.before = "stop etcd on " + notation.List(chosen.Stop) + ", then "
	}
	kubelets, risks := chosen.Kubelets()
	if len(kubelets) > 0 && chosen.Kind == remedy.Restore {
		s.before += "disable etcd and start the kubelet on " + notation.List(kubelets) + ", then "
	}

	s.startsKubelets = slices.Contains(risks, remedy.Restart)

	switch chosen.Kind {
	case remedy.Act:
		s.setActions(chosen)
	case remedy.Resume:
		s.Does = "finish the restore or rejoin " + chosen.Run
		s.Loses = "as shown in its original plan"
		s.Takes = "until its remaining steps are done"
		s.WayBack = "the old data is kept; to roll back, or to see how, run:"
		s.Back = hint.Plugin("rollback", chosen.Run).For(r)
	case remedy.Rollback:
		s.Does = "roll back the restore or rejoin " + chosen.Run + ", then repeat the diagnosis"
		s.Takes = "usually less than a minute"
		s.WayBack = "start the restore or rejoin again"
	case remedy.FixPaths:
		s.Does = "point etcd at its current data, and block its earlier paths"
		s.Takes = "up to three minutes, if a kubelet has to start etcd"
		s.WayBack = "no data is removed; files at earlier paths are moved aside"
	case remedy.Compact:
		s.Broken = fullDatabase(chosen.Plane)
		s.Pause = "" // all members keep running
		s.Does = "save a snapshot, compact, defragment " + members + ", and disarm the alarm"
		s.Loses = "none of the current keys; older revisions remain only in that snapshot"
		s.Takes = "each member pauses while it is defragmented, after the snapshot is downloaded"
		s.WayBack = "none for the compaction; undo and restore can read the snapshot"
		if warning := stillFull(chosen); warning != "" {
			s.Notes = append(s.Notes, warning)
		}
	case remedy.Rejoin:
		common := rejoinConfirmation(members, r.rejoinTime(chosen.Plane))
		s.Does = common.action + output.Prefixed("; once its old etcd is disabled, start the kubelet on ", notation.List(kubelets))
		s.Takes = common.downtime
		s.WayBack = common.wayBack.text

		if s.asideText(remedy.Divergent, remedy.Loss) != "" {
			s.Loses = fmt.Sprintf("all writes that exist only on %s; the cluster stays at revision %d", members, s.kept())
		} else {
			s.Broken = brokenMembers(chosen.Plane)
		}
		if slices.ContainsFunc(chosen.Plane.Nodes, func(n topology.Node) bool { return n.Voter() && n.State == topology.Unreached }) {
			s.Notes = append(s.Notes, "older etcd versions cannot add a member while another one is down")
		}
		if chosen.Newer != "" {
			s.Notes = append(s.Notes, "status prints the command that saves the data of "+chosen.Newer+"; you can restore that snapshot afterwards")
		}
	default:
		s.Broken = brokenMembers(chosen.Plane)
		s.Does = s.restoreFrom("the newest data")
		s.Loses = "unknown until etcd is stopped; possibly the last writes. If more would be lost, recover asks again"
		if v.Salvage != nil && v.Salvage.Provable {
			s.Loses = "none, if the WALs are intact. Otherwise recover asks again when etcd is stopped"
		}
		s.Takes = "not known yet; usually a minute or two"
		s.WayBack = "the old data is kept"
	}

	if command := r.advisor().restoreAll(chosen.Plane, r.Backup); command != "" {
		s.Notes = append(s.Notes, "to restore a snapshot on all nodes instead, run: "+command)
	}
	if r.Backup != "" && chosen.Kind != remedy.Restore {
		s.Notes = append(s.Notes, "this step does not use "+r.Backup)
	}
	return s
}

// setEffect takes the effect of a remedy, and its risks.
func (s *screen) setEffect(chosen *remedy.Remedy) {
	s.Serves = chosen.Effect.Serves
	s.SetAside = chosen.Effect.SetAside
	s.Risks = chosen.Consents()
}

// kept returns the revision of the data that the cluster has afterwards, or 0 if that is not known.
func (s *screen) kept() int64 { return cmp.Or(s.Serves, &remedy.Copy{}).Revision }

// lossOf returns the data loss of an effect, unless a more exact text describes what it loses.
func lossOf(e remedy.Effect) string {
	if e.LosesNothing() {
		return noLoss
	}
	return "not known yet" + output.Prefixed(": ", e.Unknown)
}

const noLoss = "none"

// lossWords returns the data loss. For a cluster that is down, it names the data that comes back.
func (s *screen) lossWords() string {
	if s.Loses != noLoss || s.state != topology.StateDown {
		return s.Loses
	}
	return fmt.Sprintf("%s; etcd keeps the data of %s, at revision %d", s.Loses, s.Serves.Name, s.Serves.Revision)
}

// fullDatabase describes the reason for a compaction.
func fullDatabase(plane *topology.ControlPlane) string {
	if compact, _ := decision.Find[decision.Compact](plane.Decision().Steps); compact.Full {
		return plane.Verdict.Message
	}
	return "The database is close to its quota. Once it is full, etcd refuses all writes."
}

// stillFull returns a warning about the members that a compaction leaves out, or "" if there are none.
func stillFull(chosen *remedy.Remedy) string {
	names := chosen.NotDefragmented()
	if len(names) == 0 {
		return ""
	}

	return "the database on " + notation.List(names) + " is not defragmented, and may still be full. " +
		"If so, etcd refuses all writes again once it runs there: then run recover with all nodes"
}

// restoreFrom describes a restore from some data.
func (s *screen) restoreFrom(data string) string {
	return s.before + "restore all members" + output.Prefixed(" except ", notation.List(s.leftOut)) + " from " + data
}

// brokenMembers names the nodes that do not serve, by their state.
func brokenMembers(plane *topology.ControlPlane) string {
	v := plane.Verdict
	names := map[topology.State][]string{}
	for _, n := range plane.Nodes {
		state := n.State
		if state == topology.Stopped && n.Member == nil && v.Serving > 0 {
			state = notMember
		}
		if plane.Unstarted(&n) {
			state = neverStarted
		}
		if state == topology.Foreign && n.Report.Revision() == 1 {
			state = keyless
		}
		if state != topology.Serving && (n.Report == nil || n.Report.Role.HasEtcd()) {
			names[state] = append(names[state], n.Name)
		}
	}

	if len(names) == 0 {
		return v.Message
	}

	var sentences []string
	for _, state := range slices.Sorted(maps.Keys(names)) {
		condition := cmp.Or(stateTexts[state], "is "+string(state))
		if state == topology.Emptied && len(names[state]) == 1 { // a wrong path may be the cause
			condition += output.Prefixed(" from ", plane.Node(names[state][0]).Report.Data.Path)
		}
		sentences = append(sentences, fmt.Sprintf("etcd on %s %s.", notation.List(names[state]), condition))
	}

	count := fmt.Sprintf("%d of %d members healthy.", v.Serving, v.Voters)
	if v.Serving == 0 { // the verdict counts the running members then
		count = "No member serves the cluster's data."
	}
	return strings.Join(append(sentences, count), " ")
}

// notMember replaces the state of a stopped etcd that the serving members do not list, because a start would not help it.
const notMember topology.State = "not a member"

// neverStarted replaces the state of a member that was only added.
const neverStarted topology.State = "never started"

// keyless replaces the state of a member with another cluster ID that has never stored a key.
const keyless topology.State = "keyless"

// stateTexts continues "etcd on NODE" for the states whose names do not fit after "is".
var stateTexts = map[topology.State]string{
	neverStarted:        "was added, and never started",
	keyless:             "has no keys, and may have started with an empty directory",
	topology.NoLeader:   "has no leader",
	topology.Hanging:    "does not answer",
	topology.NoAnswer:   "could not be queried",
	topology.Emptied:    "serves an empty cluster",
	topology.Damaged:    "has damaged data",
	topology.Foreign:    "has the data of another cluster or of a removed member",
	topology.NoData:     "has no data",
	topology.NoEtcd:     "has neither a manifest nor data",
	topology.Unseen:     "cannot be inspected without root",
	topology.NoReport:   "could not be inspected",
	topology.Bare:       "is no longer installed",
	topology.NotAsked:   "was not inspected",
	topology.NotMounted: "may have its data on a disk that is not mounted",
	topology.Unread:     "has an unreadable data directory",
}

// riskTexts describes each risk. With its flag, a text must fit one line of the screen.
var riskTexts = map[remedy.Risk]string{
	remedy.Unproven:    "the last writes may be missing",
	remedy.Repair:      "the data is rebuilt from a damaged database",
	remedy.Loss:        "some data is lost, or newer data is set aside",
	remedy.Backup:      "writes after the restored data are lost",
	remedy.Divergent:   "the wrong history or cluster may be kept",
	remedy.Corrupt:     "the data has the alarm CORRUPT",
	remedy.OtherRun:    "another user or command may have begun it",
	remedy.OtherSource: "the source is not the backup you named",
	remedy.Compaction:  "old revisions remain only in a snapshot",
	remedy.Restart:     "a program may have been stopped on purpose",
	remedy.Reconfigure: "files or the members change",
	remedy.Safeguards:  "audit or admission settings are removed",
}

// describeRisks returns a line for each risk.
func (s *screen) describeRisks() (lines []string) {
	for _, risk := range s.Risks {
		lines = append(lines, s.riskLine(riskTexts[risk], risk))
	}
	return lines
}

// riskLine adds the flag that accepts a risk to its text, unless the user only has to answer.
func (s *screen) riskLine(text string, risk remedy.Risk) string {
	if s.atTerminal {
		return text
	}
	return fmt.Sprintf("%s (--accept %s)", text, risk)
}

func (s *screen) setSource(search *remedy.Search) {
	from := search.Source
	s.Source = from
	s.setEffect(search.Remedy)

	what := "the data of " + from.Name
	switch {
	case from.Backup:
		what = from.Name
	case from.Base != "":
		what = from.Base + " and the WAL of " + from.Name
	case slices.Contains(s.Risks, remedy.Repair):
		what = "the repaired data of " + from.Name
	}
	s.Does = s.restoreFrom(fmt.Sprintf("%s, at revision %d", what, from.Revision))

	var lost []string
	if from.Backup {
		lost = append(lost, "all writes after "+dateOf(from.Time)+notation.TimeCaveat(from.Undated))
	}
	if s.asideText(remedy.Divergent, remedy.Loss) != "" {
		lost = append(lost, "the writes that exist only in the data that is set aside")
	}
	if names := writtenSinceEmpty(search.Plane); len(names) > 0 {
		lost = append(lost, "the writes since etcd on "+notation.List(names)+" has started empty")
	}
	if slices.Contains(s.Risks, remedy.Unproven) {
		lost = append(lost, "possibly the last writes before the outage: the WALs do not prove that "+from.Name+" has all of them")
	}

	if salvage := from.Salvage; from.Partial() {
		text := "data that cannot be repaired"
		if salvage.Lost != "" { // JSON has the entry, the offset and the error
			text += ", such as the end of the WAL"
		}
		lost = append(lost, text)
		if salvage.Loss != nil {
			lost = append(lost, describeLoss(salvage.Loss)...)
		}
	}
	if from.Salvage != nil && from.Salvage.V2Keys {
		lost = append(lost, "the keys of etcd's v2 API")
	}
	if len(lost) == 0 && slices.Contains(s.Risks, remedy.Repair) {
		lost = append(lost, "none found. Data older than the WAL is unverified, and the disk may have lost the last writes")
	}

	if len(lost) == 0 && search.Effect.LosesNothing() {
		lost = append(lost, "none, as verified with the WALs of the members")
	}

	s.Loses = cmp.Or(output.Joined("; ", lost...), "not known")
	s.Notes = append(s.Notes, staleSource(search.Plane, from)...)
	s.Notes = append(s.Notes, search.Passed...)
	s.routine.Always = append(s.routine.Always, search.Older...)
	if !from.Complete {
		s.Notes = append(s.Notes, search.Ignored()...)
	}
}

// staleSource returns a warning if the source is another directory of a node whose etcd serves an empty cluster. A user who
// corrects a wrong path after the restore would bring back old data.
func staleSource(plane *topology.ControlPlane, from *remedy.Source) []string {
	for _, n := range plane.Nodes {
		if n.State != topology.Emptied {
			continue
		}
		for _, dir := range n.Report.Directories() {
			if from.Name == (notation.NodePath{Node: n.Name, File: dir.Path}).String() {
				return []string{"the restore only copies " + dir.Path + ": do not point etcd at it afterwards"}
			}
		}
	}
	return nil
}

// describeLoss returns the details of a loss. Those that name keys precede the revisions, because the screen cuts a long text.
func describeLoss(loss *schema.Loss) []string {
	if loss.Exact {
		return loss.Details()
	}

	named := schema.Loss{AuthLost: loss.AuthLost, Missing: loss.Missing, Stale: loss.Stale, Revived: loss.Revived}
	first := named.Details()
	rest := slices.DeleteFunc(loss.Details(), func(detail string) bool { return slices.Contains(first, detail) })

	return append(first, rest...)
}

// writtenSinceEmpty returns the members without Kubernetes that have started empty, and to which clients have written since.
func writtenSinceEmpty(plane *topology.ControlPlane) (names []string) {
	for _, n := range plane.Nodes {
		if n.State == topology.Emptied && n.Report.StartedEmpty() && n.Report.System == "" && n.Report.Revision() > 1 {
			names = append(names, n.Name)
		}
	}
	return names
}

func dateOf(t time.Time) string { return t.UTC().Format(time.DateTime) + "Z" }

// asideText describes the data that is set aside with one of these risks, or returns "".
func (s *screen) asideText(risks ...remedy.Risk) string {
	labels := map[remedy.Risk]string{remedy.Loss: "NEWER data", remedy.Divergent: "data that may have ANOTHER HISTORY"}
	var parts []string
	for _, risk := range risks {
		var texts []string
		for _, a := range s.SetAside {
			if a.Risk == risk {
				texts = append(texts, describeAside(a))
			}
		}
		parts = append(parts, output.Prefixed(labels[risk]+": ", strings.Join(texts, ", ")))
	}
	return output.Joined("; ", parts...)
}

// givenUp describes the data that the user has given up earlier, if it reaches further than the kept data. Otherwise it returns "".
func (s *screen) givenUp() string {
	var texts []string
	for _, a := range s.SetAside {
		isOlder := a.Revision > 0 && a.Revision <= s.kept()
		if a.Risk == "" && !isOlder {
			texts = append(texts, describeAside(a))
		}
	}
	return output.Prefixed("not used, because it was replaced or abandoned earlier: ", strings.Join(texts, ", "))
}

func describeAside(a remedy.SetAside) string {
	switch {
	case !a.Time.IsZero():
		return fmt.Sprintf("%s (revision %d, %s%s)", a.Name, a.Revision, dateOf(a.Time), notation.TimeCaveat(a.Undated))
	case a.Revision == 0:
		return fmt.Sprintf("%s (WAL up to entry %d)", a.Name, a.Index)
	case a.Index > 0:
		return fmt.Sprintf("%s (revision %d, WAL up to entry %d)", a.Name, a.Revision, a.Index)
	}
	return fmt.Sprintf("%s (revision %d)", a.Name, a.Revision)
}

func (s *screen) setPlan(r clusterPlanReport, chosen *remedy.Remedy, hints hint.Target) {
	plan := r.plan
	chosen.Source.Corrupt = plan.Decision.Snapshot.Corrupt
	s.setEffect(chosen)
	s.Moves = r.moves()
	s.Pause = r.pause
	s.unschedules = r.unschedules
	s.Takes = r.downtime()
	if plan.Estimates.Transfer != nil && plan.Estimates.Transfer.Seconds > 1 {
		s.Takes += "; transfers: " + plan.Estimates.Transfer.Words()
	}

	oneHistory := !slices.Contains(s.Risks, remedy.Divergent)
	lost, known := plan.Decision.Lost()
	losesRevisions := oneHistory && known && lost > 0
	if s.Source.Backup && (losesRevisions || plan.Decision.Snapshot.Partial) {
		s.Loses = r.lost()
	}
	if plan.Decision.Snapshot.Corrupt {
		s.Loses = "values may be wrong, because the data has the alarm CORRUPT; other loss: " + s.Loses
	}

	back := wayBackFrom(plan.ID(), s.leftOut, plan.Decision.OldClusters, hasOldData(chosen.Plane) || !s.Source.Backup, hints)
	back = back.without(withoutOldData(plan))
	s.WayBack = back.text
	s.Back = back.command

	notes := []string{output.Prefixed("Kubernetes ", r.version())}
	if s.Source.Backup || s.Source.Partial() || len(plan.Decision.Old) == 0 {
		notes = append(notes, plan.Notes...)
	}
	notes = append(notes, s.Notes...)
	for _, w := range checkWarnings(plan) {
		if w.Check != "Kubelet" || s.startsKubelets { // otherwise the action says enough
			notes = append(notes, w.What)
		}
	}
	notes = append(notes, oldDataNotes(plan)...)
	s.routine.Always = slices.Concat(s.routine.Always, routineNotes(plan), oldDataNotes(plan))

	s.Notes = []string{}
	for _, note := range notes {
		if !strings.Contains(s.Loses, note) && !slices.Contains(s.Notes, note) {
			s.Notes = append(s.Notes, note)
		}
	}
}

// warning returns why the chosen data may be the wrong one, or "".
func (s *screen) warning() string {
	origin := ""
	switch {
	case s.Source == nil:
	case s.Source.OtherCA:
		origin = "this is the data of ANOTHER CLUSTER, unless you have replaced the CA since then"
	case s.Source.Replaced():
		origin = "an earlier restore or rejoin REPLACED this data. If that undid a mistake, the mistake comes back: " +
			"use the restore command with a backup instead"
	}
	return output.Joined("; ", origin, output.Prefixed("recover sets aside ", s.asideText(remedy.Loss, remedy.Divergent)))
}

// Words returns one screen. It shortens long texts, because the errors of a damaged cluster have no limit.
func (s *screen) Words() string {
	c := confirmation{
		headline: strings.ToUpper(s.state) + ": " + s.Broken,
		cluster:  s.cluster,
		action:   s.Does,
		loss:     []string{s.lossWords()},
		moves:    s.Moves,
		downtime: s.Takes,
		wayBack:  wayBack{s.WayBack, s.Back},
		risks:    s.describeRisks(),
		notes:    append([]string{s.givenUp()}, s.routine.Warnings(s.Notes, false)...),
	}
	if s.introduced != "" && s.Broken == s.introduced {
		c.headline = "Plan:"
	}
	if s.Remedy == remedy.Act {
		c.warn(s.Pause)
		return s.actionWords(c)
	}
	c.warn(s.warning(), s.Pause, s.unschedules)
	return c.shortened()
}

// rejoinTime returns the estimate for the rejoin of one host, or 0 in a StatefulSet.
func (r *recovering) rejoinTime(plane *topology.ControlPlane) time.Duration {
	if r.fleet != nil && r.fleet.Set != nil {
		return 0
	}
	return rejoin.Estimate(plane)
}

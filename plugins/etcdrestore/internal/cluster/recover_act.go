package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// This file describes the actions of a remedy. Its texts follow from their effects.

// setActions describes the actions of a remedy.
func (s *screen) setActions(chosen *remedy.Remedy) {
	s.Actions = chosen.Actions
	s.Does = summaryOf(chosen.Actions)
	s.Takes = downtimeOf(chosen)
	s.Loses = cmp.Or(output.Joined("; ", lostByActions(chosen)...), s.Loses)

	removed := nodesOf(chosen.Actions, isRemoval)
	if len(removed) < len(chosen.Actions) {
		s.Pause = "" // Cluster API only reacts to a change of the members
	}

	switch {
	case len(removed) > 0:
		s.WayBack = "none for a removal: " + notation.List(removed) + " can only join again without the old data"
	case slices.Contains(s.Risks, remedy.Reconfigure):
		s.WayBack = "the nodes keep a copy of each file that they change"
	case slices.ContainsFunc(s.Actions, (*remedy.Action).StartsStopped):
		s.WayBack = "stop the programs again, if they were stopped on purpose"
	default:
		s.WayBack = "not needed, because no file changes"
	}
}

func isRemoval(a *remedy.Action) bool { return decision.Is[decision.RemoveMember](a.Step()) }

// nodesOf returns the nodes of the actions that match.
func nodesOf(actions []*remedy.Action, matches func(*remedy.Action) bool) (nodes []string) {
	for _, a := range actions {
		if matches(a) {
			nodes = append(nodes, a.Node)
		}
	}
	return nodes
}

// lostByActions describes the writes that the cluster does not have after the actions, although a copy has them.
func lostByActions(chosen *remedy.Remedy) (lost []string) {
	for _, a := range chosen.Actions {
		if text := output.Prefixed("on "+a.Node+", ", a.Loses); text != "" && !slices.Contains(lost, text) {
			lost = append(lost, text)
		}
	}
	if e := chosen.Effect; len(lost) == 0 && len(e.SetAside) > 0 {
		newest := slices.MaxFunc(e.SetAside, func(a, b remedy.SetAside) int { return cmp.Compare(a.Revision, b.Revision) })
		lost = append(lost, "the later writes in "+newest.Name+behind(e.Serves, newest))
	}

	if moved := nodesOf(chosen.Actions, chosen.Discards); len(moved) > 0 {
		lost = append(lost, "the writes that exist only on "+notation.List(moved)+" remain only in the moved directory")
	}
	return lost
}

// behind returns a clause that compares the data which serves with newer data. It returns "" if the former is not known.
func behind(serves *remedy.Copy, newer remedy.SetAside) string {
	if serves == nil {
		return ""
	}
	return fmt.Sprintf(", because the data of %s is %s behind it", serves.Name, output.Count(int(newer.Revision-serves.Revision), "revision"))
}

// downtimeOf says what does not work during the actions, although it works now.
func downtimeOf(chosen *remedy.Remedy) string {
	stopped := nodesOf(chosen.Actions, func(a *remedy.Action) bool { return decision.Is[decision.StopEtcd](a.Step()) })
	unknown := slices.ContainsFunc(chosen.Actions, func(a *remedy.Action) bool { return !a.IsKnown() })
	switch paused := pausedBy(chosen.Actions); {
	case chosen.WithoutQuorum() != "":
		return "etcd has no quorum until its member on " + chosen.WithoutQuorum() + " has restarted"
	case len(stopped) > 0:
		return "etcd on " + notation.List(stopped) + " stays stopped"
	case unknown:
		return "not known"
	case paused != "":
		return "a pause of " + paused
	}
	return "none"
}

// pausedBy names the running programs that actions interrupt, with their nodes. It returns "" if there are none.
func pausedBy(actions []*remedy.Action) string {
	programs := map[string][]string{}
	for _, a := range actions {
		programs[a.Node] = append(programs[a.Node], a.Interrupts()...)
	}

	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(programs)) {
		if list := notation.List(slices.Compact(slices.Sorted(slices.Values(programs[node])))); list != "" {
			nodes[list] = append(nodes[list], node)
		}
	}

	var texts []string
	for _, list := range slices.Sorted(maps.Keys(nodes)) {
		texts = append(texts, list+" on "+notation.List(nodes[list]))
	}
	return output.Joined("; ", texts...)
}

// actionRisks is like describeRisks, but only says what applies to the actions.
func (s *screen) actionRisks() (lines []string) {
	for _, risk := range s.Risks {
		text := riskTexts[risk]
		switch {
		case risk == remedy.Restart && !slices.ContainsFunc(s.Actions, (*remedy.Action).StartsStopped):
			text = "a program is stopped or restarted"
		case risk == remedy.Reconfigure && slices.ContainsFunc(s.Actions, isRemoval):
			text = "a member is removed permanently"
		case risk == remedy.Reconfigure:
			text = "files or settings change"
		case risk == remedy.Loss:
			text = "etcd starts with older data than another copy has"
		}
		lines = append(lines, s.riskLine(text, risk))
	}
	return lines
}

// summaryOf returns actions as one text, with the nodes of each.
func summaryOf(actions []*remedy.Action) string {
	var texts []string
	nodes := map[string][]string{}
	for _, a := range actions {
		if nodes[a.Does] == nil {
			texts = append(texts, a.Does)
		}
		nodes[a.Does] = append(nodes[a.Does], a.Node)
	}
	for i, text := range texts {
		texts[i] = output.Joined(": ", notation.List(nodes[text]), text)
	}
	return output.Joined("; ", texts...)
}

// describeAction returns the line of an action on the screen. It says since when the program has been in its state, because
// another administrator may have stopped it.
func describeAction(a *remedy.Action) string {
	text := a.Text()
	switch {
	case a.State == "":
		return text
	case a.Since.IsZero():
		return fmt.Sprintf("%s (%s, it is not known since when)", text, a.State)
	}
	return fmt.Sprintf("%s (%s since %s, for %s)", text, a.State, dateOf(a.Since), notation.Period(max(0, a.NodeTime.Sub(a.Since))))
}

// actionWords returns the screen for actions. Nothing is shortened, because the user consents to each of them.
func (s *screen) actionWords(c confirmation) string {
	var steps output.Page
	label := "Action:"
	for _, a := range s.Actions {
		steps.Fact(label, "%s", describeAction(a))
		label = ""
		for _, line := range a.Lines {
			steps.Command(line)
		}
	}

	c.action = ""
	c.steps = steps.String()
	c.risks = s.actionRisks()
	return c.joined()
}

// actions returns the actions of all remedies that have these results.
func (r recoveryReport) actions(results ...remedy.Result) (all []*remedy.Action) {
	for _, s := range r.Remedies {
		for _, a := range s.Actions {
			if slices.Contains(results, a.Result) {
				all = append(all, a)
			}
		}
	}
	return all
}

// printActions adds what has become of the actions.
func (r recoveryReport) printActions(p *output.Page) {
	done := r.actions(remedy.Done)
	p.Fact("Done:", "%s", summaryOf(done))

	var kept []string
	for _, a := range r.actions(remedy.Done, remedy.Failed) {
		if a.Kept != "" {
			kept = append(kept, notation.NodePath{Node: a.Node, File: a.Kept}.String())
		}
	}
	p.Fact("Old files:", "%s", notation.List(kept))

	for _, a := range r.actions(remedy.Failed) {
		p.Fact("Failed:", "%s: %s", a.Text(), a.Error)
		p.Hint(a.Hint)
	}
	if r.Outcome == remedy.Recovered {
		return
	}
	for _, a := range r.Refused {
		p.Fact("Not done:", "%s: %s", output.Joined(": ", a.Node, output.Joined(" ", a.Name, a.Arg)), a.Error)
		p.Hint(cmp.Or(a.Hint, "remove that cause, or make the change yourself"))
	}
}

// describeActions completes the report after actions, and returns the error of recover, which has otherwise ended with err.
func (r *recovering) describeActions(result *remedy.Report, err error) error {
	if r.report.Outcome == remedy.Recovered {
		steps := []string{}
		for _, text := range result.Afterwards {
			steps = append(steps, "# "+text)
		}
		if result.Removed && r.report.State != topology.StateDegraded {
			steps = append(steps, "# to delete the Node of a removed member, or to add a machine again, see:", hint.Plugin("status").For(r))
		}
		r.report.Next = append(steps, r.report.Next...)
	}

	if r.report.Outcome != "" || len(r.report.actions(remedy.Done, remedy.Failed)) == 0 {
		return err
	}
	r.report.Outcome = remedy.NeedsPerson

	if checks := r.report.Check; checks != nil && checks.Err() != nil {
		r.report.describeOpenChecks(checks.Err())
	}
	r.report.Next = []string{r.again(nil, nil).For(r)}
	if errors.Is(err, output.ErrDeclined) { // its text says that nothing was changed
		err = output.WithHint(errors.New("the next fix was not confirmed"), "%s", hint.Again())
	}
	return fmt.Errorf("%w: %w", nodeapi.ErrPartlyDone, err)
}

package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// spentTime is the time that a node has spent on one activity. The times of a node add up to the duration of its run.
type spentTime struct {
	Step     string  `json:"step,omitempty"` // missing for the time outside of steps
	Activity string  `json:"activity"`
	Waiting  bool    `json:"waiting"` // for another program or node, or for the user
	Seconds  float64 `json:"seconds"`
}

func (s spentTime) isSame(other spentTime) bool {
	return s.Step == other.Step && s.Activity == other.Activity
}

// account assigns the time between each two events of a run to an activity, in the order of their first occurrence.
func account(events []nodeapi.Event) []spentTime {
	all := []spentTime{}
	var open nodeapi.Event // beginning of the current step; zero between steps
	for i, e := range events {
		if i > 0 {
			spent := activityBetween(open, events[i-1], e)
			at := slices.IndexFunc(all, spent.isSame)
			if at < 0 {
				at = len(all)
				all = append(all, spent)
			}
			all[at].Seconds += e.Time.Sub(events[i-1].Time).Seconds()
		}

		switch journal.Event(e.Event) {
		case journal.Intent, journal.Undoing:
			open = e
		case journal.Done, journal.Failed, journal.Undone:
			open = nodeapi.Event{}
		}
	}
	return all
}

// activityBetween returns the activity between two events, without its time. open is the beginning of the current step.
func activityBetween(open, from, to nodeapi.Event) spentTime {
	begins := to.Event == string(journal.Intent) || to.Event == string(journal.Undoing)
	abandoned := open.Step != "" && begins
	repeated := to.Event == string(journal.Intent) && from.Event == string(journal.Failed)
	a := nodeapi.ActivityOf(open.Step)
	switch {
	case abandoned || repeated:
		return spentTime{Activity: "interrupted, until it was resumed", Waiting: true}
	case open.Step == "":
		return spentTime{Activity: "between the steps"}
	case open.Event == string(journal.Undoing):
		return spentTime{Step: open.Step, Activity: "rolling back"}
	case a.What == "": // of a rejoin or a rebuild
		return spentTime{Step: open.Step, Activity: "working"}
	default:
		return spentTime{Step: open.Step, Activity: a.String(), Waiting: a.Waits}
	}
}

// timeSpent adds the account of each node.
func (r restoreReport) timeSpent(m *markdown) {
	header := []string{"Step", "Activity"}
	var rows []spentTime
	for _, n := range r.Nodes {
		header = append(header, n.Node)
		for _, s := range n.Spent {
			if !slices.ContainsFunc(rows, s.isSame) {
				rows = append(rows, s)
			}
		}
	}

	if r.StatefulSet == "" { // a StatefulSet has only one journal, which is already in order
		position := func(s spentTime) uint { return uint(slices.Index(noderestore.Steps(), s.Step)) } // other rows come last
		slices.SortStableFunc(rows, func(a, b spentTime) int { return cmp.Compare(position(a), position(b)) })
	}

	m.section("Time")
	planned := r.planned()
	begun := r.begun()
	if !planned.IsZero() && begun.After(planned) {
		m.line("The plan was made at %s, about %s before the first job began. That time includes the confirmation and the upload.",
			stamp(planned), begun.Sub(planned).Round(time.Second))
	}
	m.line("The table accounts for each second of the job on each node. The diagnosis before it and the final check are not included.\n")

	m.table(header...)
	for _, row := range rows {
		m.row(append([]string{row.Step, row.Activity}, r.sums(row.isSame)...)...)
	}
	m.row(append([]string{"all", "waiting"}, r.sums(func(s spentTime) bool { return s.Waiting })...)...)
	m.row(append([]string{"all", "working and waiting"}, r.sums(func(spentTime) bool { return true })...)...)
}

// planned returns the time at which the ID of the decision was made, or zero.
func (r restoreReport) planned() time.Time {
	if r.Decision == nil {
		return time.Time{}
	}
	return notation.TimeOfRunID(r.Decision.ID)
}

// begun returns the time of the first event on any node, or zero.
func (r restoreReport) begun() (first time.Time) {
	for _, n := range r.Nodes {
		if len(n.Events) > 0 && (first.IsZero() || n.Events[0].Time.Before(first)) {
			first = n.Events[0].Time
		}
	}
	return first
}

// sums returns the time of the selected activities for each node, or "" if a node has none of them.
func (r restoreReport) sums(selected func(spentTime) bool) []string {
	cells := make([]string, len(r.Nodes))
	for i, n := range r.Nodes {
		seconds := 0.0
		for _, s := range n.Spent {
			if selected(s) {
				seconds += s.Seconds
				cells[i] = round(time.Duration(seconds * float64(time.Second))).String()
			}
		}
	}
	return cells
}

package nodeapi

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// runOn returns a restore that was planned and begun on a day.
func runOn(day int, state string, changes ...func(*Run)) Run {
	begun := time.Date(2026, 11, day, 12, 0, 0, 0, time.UTC)
	r := Run{
		Name: notation.NewRunID(begun, "aaaaaa"), State: state, Begun: &begun, Committed: state == "complete" || state == "abandoned",
		RunPlan: &RunPlan{Kind: noderestore.Kind, DecisionID: notation.NewRunID(begun, "4f2a"), Revision: int64(day)},
	}
	for _, change := range changes {
		change(&r)
	}
	return r
}

func idOn(day int) string { return runOn(day, "").DecisionID }

func rollback(r *Run) { r.RollbackOf = idOn(1) }
func rejoin(r *Run)   { r.Kind = noderejoin.Kind }

// undone returns the ID that ToUndo chooses, or "".
func undone(lists ...[]Run) string {
	r, err := NewHistory(lists...).ToUndo()
	if err != nil {
		return ""
	}
	return r.ID
}

// TestToUndo lets every kind of run, in every state, follow a complete restore. Only a rejoin may be passed over.
func TestToUndo(t *testing.T) {
	t.Parallel()
	for kind, change := range map[string]func(*Run){
		"restore":               func(*Run) {},
		"rollback":              rollback,
		"rollback of downgrade": func(r *Run) { r.ManifestsOf = idOn(1) },
		"rejoin":                rejoin,
		"rebuild":               func(r *Run) { r.Kind = noderebuild.Kind },
		"unreadable":            func(r *Run) { r.RunPlan = nil },
	} {
		for _, state := range []string{"complete", "unfinished", "going back", "rolled back", "abandoned"} {
			want := ""
			if kind == "rejoin" {
				want = idOn(1)
			}
			if kind == "restore" && state != "rolled back" && state != "abandoned" {
				want = idOn(2)
			}

			both := []Run{runOn(2, state, change), runOn(1, "complete")}
			for layout, lists := range map[string][][]Run{
				"one node":          {both},
				"all nodes":         {both, both, both},
				"one was excluded":  {both[1:], both, both},
				"only one knows it": {both[1:], both[1:], both},
				"later rejoin":      {slices.Insert(slices.Clone(both), 0, runOn(3, "complete", rejoin)), both},
			} {
				if got := undone(lists...); got != want {
					t.Errorf("%s, %s, %s: got %q, want %q", kind, state, layout, got, want)
				}
			}
		}
	}
}

// TestToUndoWithContradictions checks records that differ between nodes, and wrong clocks.
func TestToUndoWithContradictions(t *testing.T) {
	t.Parallel()
	first := runOn(1, "complete")
	earlyNode := func(r *Run) { r.Begun = new(r.Begun.AddDate(-1, 0, 0)) }
	earlyPlan := func(r *Run) { r.DecisionID = strings.Replace(r.DecisionID, "2026", "2025", 1) }
	retry := func(r *Run) { r.DecisionID = idOn(2) }
	for name, c := range map[string]struct {
		lists [][]Run
		want  string
	}{
		"none":                   {nil, ""},
		"only a rejoin":          {[][]Run{{runOn(1, "complete", rejoin)}}, ""},
		"mixed":                  {[][]Run{{runOn(2, "complete"), first}, {runOn(2, "rolled back"), first}}, ""},
		"a straggler":            {[][]Run{{runOn(2, "complete")}, {runOn(2, "unfinished")}}, idOn(2)},
		"stale on one node":      {[][]Run{{runOn(2, "complete")}, {runOn(1, "unfinished")}}, idOn(2)},
		"plan was retried":       {[][]Run{{runOn(3, "complete", retry), runOn(2, "rolled back")}}, idOn(2)},
		"after a rollback":       {[][]Run{{runOn(3, "complete"), runOn(2, "complete", rollback), first}}, idOn(3)},
		"node's clock went back": {[][]Run{{first, runOn(2, "rolled back", earlyNode)}}, ""},
		"plan's clock went back": {[][]Run{{runOn(2, "rolled back", earlyPlan), first}}, ""},
		"both clocks went back":  {[][]Run{{first, runOn(2, "complete", rollback, earlyNode, earlyPlan)}}, ""},
	} {
		if got := undone(c.lists...); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

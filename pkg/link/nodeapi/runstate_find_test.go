package nodeapi_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// TestFindRun checks that the commands for one node and those for a whole control plane select the same run, with all
// combinations of three runs that carry out two decisions.
func TestFindRun(t *testing.T) {
	t.Parallel()
	decisions := []string{"20260102T030405Z-aaaa", "20260102T030405Z-bbbb"}
	outcomes := []journal.Outcome{"", journal.Complete, journal.RolledBack}
	name := func(i int) string { return fmt.Sprintf("2026010%dT030405Z-aaaaaa", i+1) }
	const runs, perRun = 3, 6
	for n := range perRun * perRun * perRun {
		var journals []journal.Summary
		var list []nodeapi.Run
		for i := range runs {
			id, outcome := decisions[n%2], outcomes[n/2%3]
			n /= perRun
			journals = append(journals, journal.Summary{Name: name(i), State: journal.State{Outcome: outcome}, Plan: fmt.Appendf(nil, `{"decision":{"id":%q}}`, id)})
			list = append(list, nodeapi.Run{Name: name(i), State: string(outcome), RunPlan: &nodeapi.RunPlan{DecisionID: id}})
		}
		slices.Reverse(list)
		for _, run := range append(decisions, "", name(0), name(1), "none") {
			want, err := noderestore.Find(journals, run)
			if got := nodeapi.FindRun(list, run); (got == nil) != (err != nil) || got != nil && got.Name != want.Name {
				t.Errorf("%q of %+v: got %+v, want %s", run, list, got, want.Name)
			}
		}
	}
}

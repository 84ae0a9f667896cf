package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestResultEndsWithWhatCounts checks the order of the result: the outcome and the way back come last.
func TestResultEndsWithWhatCounts(t *testing.T) {
	t.Parallel()
	report := &proof.Report{Run: "20260102T030405Z-4f2a", Nodes: []string{"cp1", "cp2", "cp3"}, Results: []proof.Result{
		{Check: "HashKV", State: proof.OK, Evidence: strings.Repeat("the same hash ", 20)},
		{Check: "Alarms", State: proof.OK, Evidence: "cp1 none"},
	}}
	r := clusterResult{
		Run: report.Run, Outcome: "complete", DowntimeSeconds: 20, Check: report,
		Nodes:    []nodeapi.RunStatus{{Node: "cp1", Outcome: "complete"}},
		change:   func(args string) string { return "kubectl " + args },
		rejoin:   func(name string) string { return "rejoin " + name },
		Excluded: []string{"cp2", "cp3"}, destroyed: []string{"cp3"},
	}
	got := r.Words()
	kit.Fits(t, got)
	_, end, _ := strings.Cut(got, "Restored: run "+r.Run)
	if rowsOf(end) > 10 || !strings.Contains(end, "rollback "+r.Run+" --to-old-data --exclude-node cp2,cp3\n") {
		t.Errorf("the last ten rows lack the outcome or the way back:\n%s", got)
	}
	if !strings.Contains(got, "\n  rejoin cp2\n") || strings.Contains(got, "delete node cp2") || !strings.Contains(got, "\n  kubectl delete node cp3\n") {
		t.Errorf("the commands for excluded nodes are missing:\n%s", got)
	}
	if !strings.HasSuffix(got, "\n  kubectl etcd-restore prune "+r.Run+"\n") {
		t.Errorf("the last line is not a command:\n%s", got)
	}

	page := results.CheckReport{Report: report}.Words()
	if !strings.HasSuffix(page, "\nAll 2 checks passed.\n") {
		t.Errorf("check says\n%s", page)
	}
	report.Results = append(report.Results, proof.Result{Check: "Nodes", State: proof.OK, Evidence: "already off: w1"})
	report.NodeProblems = []proof.NodeProblem{{Name: "w1", State: proof.OK}}
	if got := r.Words(); !strings.Contains(got, "already off: w1") {
		t.Errorf("an absent worker is hidden:\n%s", got)
	}
	report.Results[1].State = proof.Failed
	if got := r.Words(); !strings.Contains(got, "not verified") || !strings.Contains(got, "Alarms") {
		t.Errorf("a failed check is hidden:\n%s", got)
	}
	if page := (results.CheckReport{Report: report}).Words(); strings.Contains(page, "passed") {
		t.Errorf("check says of what has failed\n%s", page)
	}
}

// TestRunCutsNoWarning adds warnings of each origin until they exceed the screen. The loss has to stay next to the question.
func TestRunCutsNoWarning(t *testing.T) {
	t.Parallel()
	checks := &preflight.Report{}
	loss := &objectLoss{RestoreSummary: kubediff.RestoreSummary{With: "etcd", Resources: []kubediff.RestoreCounts{{Resource: "configmaps", Remove: 2}}}}
	r := clusterPlanReport{plan: &clusterrestore.Plan{Checks: map[string]*preflight.Report{"cp1": checks}}, loss: loss, hasOldData: true}
	var ends []string
	warning := func() string {
		end := fmt.Sprintf("end-%d.", len(ends))
		ends = append(ends, end)
		return strings.Repeat("word ", 2*len(ends)) + end
	}
	for range 12 {
		text := r.confirmation(hint.Target{}).Words()
		for _, end := range ends {
			if strings.Count(text, end) != 1 {
				t.Fatalf("%s is not shown once:\n%s", end, text)
			}
		}
		for _, stake := range []string{"Data loss:", "removes 2 configmaps", "Downtime:", "--to-old-data"} {
			if _, below, found := strings.Cut(text, stake); !found || rowsOf(below) > screenLines {
				t.Fatalf("%q is not on the last screen:\n%s", stake, text)
			}
		}
		checks.Results = append(checks.Results, preflight.Result{Severity: preflight.Warning, What: warning(), Hint: warning()})
		loss.Warnings = append(loss.Warnings, warning())
		r.plan.Notes = append(r.plan.Notes, warning())
	}
}

func TestQuestionSaysThatDataMoves(t *testing.T) {
	t.Parallel()
	const moved = "/var/lib/etcd-restored-20270101T000000Z-abcd"
	for mode, want := range map[noderun.Mode]int{noderun.ModeManifest: 1, noderun.ModeSwap: 0} {
		part := noderun.Part{Mode: mode, OldData: "/var/lib/etcd", NewData: moved}
		r := clusterPlanReport{plan: &clusterrestore.Plan{Nodes: map[string]noderun.Part{"cp1": part, "cp2": part}}}
		if text := r.confirmation(hint.Target{}).Words(); strings.Count(text, moved) != want {
			t.Errorf("mode %s:\n%s", mode, text)
		}
	}
}

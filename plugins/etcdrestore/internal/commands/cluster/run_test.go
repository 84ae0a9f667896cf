package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/results"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestResultEndsWithWhatCounts checks the order of the result: the outcome comes before the checks, and
// the next commands come last.
func TestResultEndsWithWhatCounts(t *testing.T) {
	t.Parallel()
	report := &proof.Report{Run: "20260102T030405Z-4f2a", Nodes: []string{"cp1", "cp2", "cp3"}, Results: []proof.Result{
		{Check: "HashKV", State: proof.OK, Evidence: strings.Repeat("the same hash ", 20)},
		{Check: "Alarms", State: proof.OK, Evidence: "cp1 none"},
	}}
	r := clusterResult{
		Run: report.Run, Outcome: "complete", DowntimeSeconds: 20, Check: report,
		Nodes:   []recovery.Status{{Node: "cp1", Outcome: "complete"}},
		command: func(verb string) string { return "kubectl etcd-restore " + verb },
		change:  func(args string) string { return "kubectl " + args },
		kubectl: strings.Clone, rejoin: func(name string) string { return "rejoin " + name },
		Excluded: []string{"cp2", "cp3"}, destroyed: []string{"cp3"},
	}
	got := r.Words()
	kit.Fits(t, got)
	if checks, restored := strings.Index(got, "HashKV"), strings.Index(got, "Restored: run "+r.Run); restored < 0 || checks < restored {
		t.Errorf("the result is not above the checks:\n%s", got)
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
	report.Results[1].State = proof.Failed
	if page := (results.CheckReport{Report: report}).Words(); strings.Contains(page, "passed") {
		t.Errorf("check says of what has failed\n%s", page)
	}
}

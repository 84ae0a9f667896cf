package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
)

// The result of a restore repeats the warnings about the snapshot's version once, and no other warnings.
func TestVersionWarnings(t *testing.T) {
	t.Parallel()
	report := &preflight.Report{Results: []preflight.Result{
		{Check: "KubernetesVersion", Severity: preflight.Warning, What: "before the upgrade", Hint: "--downgrade"},
		{Check: "Quota", Severity: preflight.Warning, What: "nearly full"},
	}}
	same := func(command string) string { return command }
	r := clusterResult{Outcome: string(journal.Complete), command: same}
	r.versions = versionWarnings(&recovery.Plan{Checks: map[string]*preflight.Report{"cp1": report, "cp2": report}})
	if got := r.Words(); strings.Count(got, "before the upgrade") != 1 || !strings.Contains(got, "--downgrade") || strings.Contains(got, "nearly full") {
		t.Error(got)
	}
}

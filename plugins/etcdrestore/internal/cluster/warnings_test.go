package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The result of a restore repeats the warnings about the snapshot's version once, and no other warnings.
func TestVersionWarnings(t *testing.T) {
	t.Parallel()
	report := &preflight.Report{Results: []preflight.Result{
		{Check: "KubernetesVersion", Severity: preflight.Warning, What: "before the upgrade", Hint: "--downgrade"},
		{Check: "Quota", Severity: preflight.Warning, What: "nearly full"},
	}}
	r := clusterResult{Outcome: string(journal.Complete)}
	r.versions = versionWarnings(&clusterrestore.Plan{Checks: map[string]*preflight.Report{"cp1": report, "cp2": report}})
	if got := r.Words(); strings.Count(got, "before the upgrade") != 1 || !strings.Contains(got, "--downgrade") || strings.Contains(got, "nearly full") {
		t.Error(got)
	}
}

// Unreadable old data changes the way back. Another warning of the same check stays one.
func TestUnreadableOldDataIsNoWarning(t *testing.T) {
	t.Parallel()
	report := &preflight.Report{Results: []preflight.Result{
		{Check: "EtcdStorage", Severity: preflight.Warning, What: "no magic number", NoOldData: true},
		{Check: "EtcdStorage", Severity: preflight.Warning, What: "older data"},
	}}
	plan := &clusterrestore.Plan{Nodes: map[string]noderun.Part{"cp2": {}}, Checks: map[string]*preflight.Report{"cp2": report}}
	r := clusterPlanReport{plan: plan, hasOldData: true}

	c := r.confirmation(hint.Target{})
	if len(c.warnings) != 1 || !strings.Contains(c.warnings[0], "older data") || !strings.Contains(c.wayBack.text, "may fail without readable data on cp2") {
		t.Errorf("the question is\n%s", c.Words())
	}
	if !strings.Contains(r.Words(), "no magic number") {
		t.Errorf("the plan lacks the reason:\n%s", r.Words())
	}
}

func TestQuestionNamesRemovedObjects(t *testing.T) {
	t.Parallel()
	loss := &objectLoss{RestoreSummary: kubediff.RestoreSummary{
		With: "etcd", Resources: []kubediff.RestoreCounts{{Resource: "configmaps", Remove: 5}},
		Removed: []string{"configmaps/shop/prices", "configmaps/shop/\x1b[2J\nWarning:" + strings.Repeat("x", 300)},
	}}
	text := clusterPlanReport{plan: &clusterrestore.Plan{}, loss: loss}.confirmation(hint.Target{}).Words()

	kit.Fits(t, text)
	words := strings.Join(strings.Fields(text), " ")
	if !strings.Contains(words, "removes 5 configmaps: configmaps/shop/prices, ") || !strings.Contains(words, "and 3 more") || strings.Contains(text, "\x1b") {
		t.Errorf("the question is\n%s", text)
	}
}

// The screen of recover omits routine notes, which its JSON keeps.
func TestRecoverShowsOnlyWarnings(t *testing.T) {
	t.Parallel()
	plan := &clusterrestore.Plan{
		Notes:   []string{"members are unknown", "revision was raised"},
		Routine: safety.RoutineNotes{Always: []string{"revision was raised"}},
		Checks:  map[string]*preflight.Report{"cp1": {Results: []preflight.Result{{Severity: preflight.Warning, What: "no magic number", NoOldData: true}}}},
	}
	aside := []remedy.SetAside{{Name: "older", Revision: 99}, {Name: "newer", Revision: 101}}
	chosen := &remedy.Remedy{Plane: &topology.ControlPlane{}, Source: &remedy.Source{}, Effect: remedy.Effect{Serves: &remedy.Copy{Revision: 100}, SetAside: aside}}
	s := &screen{Source: chosen.Source}
	s.setPlan(clusterPlanReport{plan: plan}, chosen, hint.Target{})

	for text, shown := range map[string]bool{"members are unknown": true, "newer": true, "was raised": false, "magic": false, "older": false} {
		if strings.Contains(s.Words(), text) != shown {
			t.Errorf("%q must be shown: %t\n%s", text, shown, s.Words())
		}
	}
	if len(s.Notes) != 3 {
		t.Errorf("JSON has the notes %q", s.Notes)
	}
}

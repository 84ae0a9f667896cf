package cluster

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestLost checks the text about the loss, on which users base their decision. A raised revision is not
// a number of writes, and an empty text would look like no loss.
func TestLost(t *testing.T) {
	t.Parallel()
	for want, p := range map[string]revision.Proof{
		"3 revisions after":                   {Snapshot: 411, Highest: 414},
		"1 revision after":                    {Snapshot: 411, Highest: 412},
		"a restore has raised the revision":   {Snapshot: 411, Highest: 411 + revision.Margin},
		"not all of the old data can be read": {Snapshot: 411, Highest: 411, Missing: []string{"cp2"}},
		"none, according to the old data":     {Snapshot: 411, Highest: 411},
	} {
		if got := results.LostWords(&noderestore.Decision{Proof: p}); !strings.Contains(got, want) {
			t.Errorf("%+v: got %q", p, got)
		}
	}
	if got := results.LostWords(&noderestore.Decision{Snapshot: noderestore.Snapshot{Ahead: true}}); !strings.Contains(got, "the old data is older than the snapshot") {
		t.Errorf("after all members have lost their data: %q", got)
	}
	salvaged := noderestore.Decision{
		Proof: revision.Proof{Snapshot: 411, Highest: 411, Missing: []string{"cp2", "cp3"}},
		Old:   []noderestore.Voter{{Name: "cp1"}, {Name: "cp2"}, {Name: "cp3"}},
	}
	if got, want := results.LostWords(&salvaged), "no known writes; but writes that only cp2 and cp3 had may be lost"; got != want {
		t.Errorf("of the data of one of three: %q", got)
	}
}

// TestWhoseSHA256 checks that save and plan name the hash that they print: a file and its database have
// different ones.
func TestWhoseSHA256(t *testing.T) {
	t.Parallel()
	file, db := strings.Repeat("f1", 32), strings.Repeat("db", 32)
	decision := noderestore.Decision{Snapshot: noderestore.Snapshot{Path: "snap.db", SHA256: db}}
	for name, tc := range map[string]struct{ page, want string }{
		"save":      {clusterSavedReport{FileSHA256: file, Saved: results.SavedReport{Saved: nodeapi.Saved{SHA256: db}}}.Words(), "  File SHA-256: " + file + "\n"},
		"node save": {results.SavedReport{Saved: nodeapi.Saved{SHA256: db}}.Words(), "  DB SHA-256:   " + db + "\n"},
		"plan":      {clusterPlanReport{plan: &clusterrestore.Plan{Decision: decision}}.Words(), "db sha256 dbdbdbdbdbdb\n"},
	} {
		if text := strings.Join(strings.Fields(tc.page), " "); !strings.Contains(tc.page, tc.want) && !strings.Contains(text, strings.TrimSpace(tc.want)) {
			t.Errorf("%s: no %q in\n%s", name, tc.want, tc.page)
		}
		kit.Fits(t, tc.page)
	}
}

// TestPlanOfNodesThatAreAlike checks that equal facts of three nodes are printed once. The loss is
// repeated before the confirmation, and the next command comes last.
func TestPlanOfNodesThatAreAlike(t *testing.T) {
	t.Parallel()
	part := noderun.Part{Member: "m", OldData: "/var/lib/etcd", NewData: "/var/lib/new"}
	checks := &preflight.Report{Results: []preflight.Result{{Severity: preflight.OK}, {Severity: preflight.OK}, {Check: "Quota", Severity: preflight.Skipped}}}
	checks.Results = append(checks.Results, checks.Results[2]) // a second reason does not count as another check
	plan := &clusterrestore.Plan{
		Decision:  noderestore.Decision{Proof: revision.Proof{Snapshot: 411, Highest: 414}},
		Nodes:     map[string]noderun.Part{"cp1": part, "cp2": part, "cp3": part},
		Checks:    map[string]*preflight.Report{"cp1": checks, "cp2": checks, "cp3": checks},
		Estimates: clusterrestore.Estimates{DowntimeSeconds: 20},
	}
	r := clusterPlanReport{plan: plan, next: "kubectl etcd-restore restore snap.db"}
	got := r.Words()
	kit.Fits(t, got)
	for _, want := range []string{
		"On the nodes\n  Each node:    /var/lib/etcd moves aside at the end; new data: /var/lib/new\n",
		"Checks\n  Each node:    2 of 3 passed, 1 skipped: Quota\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if !strings.HasSuffix(got, "\nnext:\n  kubectl etcd-restore restore snap.db\n") {
		t.Errorf("it ends with\n%s", got)
	}
	r.loss = &objectLoss{RestoreSummary: kubediff.RestoreSummary{With: "etcd on cp1", Namespaces: []string{"shop", "web"}}}
	if got := strings.Join(strings.Fields(r.Words()+r.confirmation(hint.Target{}).Words()), " "); strings.Count(got, "the whole namespaces shop and web") != 2 {
		t.Errorf("namespaces that are lost are not named twice:\n%s", got)
	}
	part.OldData = "/data"
	plan.Nodes["cp2"] = part
	if got := r.Words(); !strings.Contains(got, "  cp2           /data moves aside") || !strings.Contains(got, "  cp3           /var/lib/etcd moves aside") {
		t.Errorf("nodes that differ:\n%s", got)
	}
}

// TestPlanIsRunAsPlanned checks that the command for run has the flags with which the plan was made.
func TestPlanIsRunAsPlanned(t *testing.T) {
	t.Parallel()
	o := newPlanOptions(cli.Streams{}, cli.NewOptions())
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	o.AddFlags(flags)
	given := []string{"--exclude-node", "cp3", "--assert-destroyed", "cp3", "--data-dir-mode", "swap", "--skip-hash-check"}
	if err := flags.Parse(given); err != nil {
		t.Fatal(err)
	}
	if got, want := o.givenFlags(), " "+strings.Join(given, " "); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestPlanAfterUpgrade checks that a user who reads only the beginning or the end of a plan learns about the upgrade.
func TestPlanAfterUpgrade(t *testing.T) {
	t.Parallel()
	warning := preflight.Result{Check: "KubernetesVersion", Severity: preflight.Warning, Hint: "add this flag: --downgrade"}
	r := clusterPlanReport{next: "restore snap.db", back: "plan snap.db --downgrade", upgraded: true, plan: &clusterrestore.Plan{
		Decision: noderestore.Decision{Snapshot: noderestore.Snapshot{Kubernetes: "v1.36.3"}},
		Checks:   map[string]*preflight.Report{"cp1": {Results: []preflight.Result{warning}}},
	}}
	summary, _, _ := strings.Cut(r.Words(), "\n\n")
	_, next, _ := strings.Cut(r.Words(), "next:")
	for _, text := range []string{summary, next, r.confirmation(hint.Target{}).Words()} {
		if kit.Fits(t, text); !strings.Contains(text, "--downgrade") {
			t.Errorf("no --downgrade in\n%s", text)
		}
	}
}

package remedy

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestRecordedOutages chooses the remedy for reports that real nodes have sent in test/e2e/outage.
func TestRecordedOutages(t *testing.T) {
	t.Parallel()
	dirs, err := filepath.Glob("testdata/outages/*")
	kit.Must(t, err)
	var list strings.Builder
	for _, dir := range dirs {
		r := choose(t, readReports(t, dir))
		v := r.Plane.Verdict
		fmt.Fprintf(&list, "%s\n  %s: %s\n  %s %v, stop %v, risks %v\n", filepath.Base(dir), v.State, v.Message, r.Kind, r.Members, r.Stop, r.Risks)
		if r.Kind == Act {
			fmt.Fprintln(&list, "  >", describeActions(r))
		}
		if r.Kind == Manual {
			steps := decision.Reader{ByHand: true, AfterRecover: true}.List(r.Plane.Decision().Steps)
			for _, line := range topologytest.Words(steps) {
				fmt.Fprintln(&list, "  >", line)
			}
		}
		if err := r.Plane.Check(); r.Kind == Restore && err != nil {
			t.Errorf("%s: the restore would be refused: %v", dir, err)
		}
	}
	kit.Golden(t, "testdata/outages.txt", list.String())
}

// The API servers write to each of several separate clusters, so any of them can have the highest revision.
func TestStableChoiceOfCluster(t *testing.T) {
	t.Parallel()
	for ahead := range 3 {
		in := readReports(t, "testdata/outages/each-member-restored")
		for _, a := range in.Answers {
			a.Report.System = "c0ffee00-0000-4000-8000-000000000001" // the data is Kubernetes'
		}
		in.Answers[ahead].Report.Data.Revision++
		slices.Reverse(in.Answers)
		if got := choose(t, in).Plane.Clusters[0].Nodes; !slices.Equal(got, []string{"cp1"}) {
			t.Errorf("with cp%d ahead, %v stays", ahead+1, got)
		}
	}
}

func TestRestartStalled(t *testing.T) {
	t.Parallel()
	plane := choose(t, readReports(t, "testdata/outages/stalled-follower")).Plane
	want := on("cp3", decision.Restart{Component: "etcd"})
	if got := restartStalled(plane, nil); got.Kind != Act || len(got.Actions) != 1 || !got.Actions[0].step.Same(want) {
		t.Errorf("got %+v, want %v", got, want)
	}
	if got := restartStalled(plane, []decision.Step{want}); got.Kind.Acts() {
		t.Errorf("a restart that has not helped is repeated: %+v", got)
	}
}

// readReports reads a file HOST.json for each host. It contains null if the machine was off.
func readReports(t *testing.T, dir string) (in topology.Input) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.json"))
	kit.Must(t, err)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		kit.Must(t, err)
		answer := topology.Answer{Host: strings.TrimSuffix(filepath.Base(path), ".json")}
		kit.Must(t, json.Unmarshal(text, &answer.Report))
		if answer.Report == nil {
			answer.Err = topology.ErrSilent
		} else {
			in.Time = answer.Report.Time
		}
		in.Answers = append(in.Answers, answer)
	}
	return in
}

// A follower with a higher index than its leader may only have answered later.
func TestFollowerAhead(t *testing.T) {
	t.Parallel()
	for behind, want := range []Kind{Nothing, Manual} {
		in := readReports(t, "testdata/ambiguous/old-disks")
		in.Committed = in.Answers[0].Report.Data.ConsistentIndex - uint64(behind)
		if r := choose(t, in); r.Kind != want {
			t.Errorf("with the leader %d entries behind: %s: %s", behind, r.Kind, r.Plane.Verdict.Message)
		}
	}
}

// Only an earlier backup of the same machines shows that a small cluster has begun empty.
func TestBackupShowsLoss(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		url  string
		age  time.Duration
		want Kind
	}{
		{"https://127.0.0.11:2380", time.Hour, Act}, // it stops the new cluster, instead of copying it
		{"https://127.0.0.11:2380", -time.Hour, Rejoin},
		{"https://127.0.0.99:2380", time.Hour, Rejoin},
	} {
		in := readReports(t, "testdata/ambiguous/written-after-loss")
		in.Backup = &topology.Snapshot{Revision: 51, Time: in.Time.Add(-tc.age), Listed: []topology.Member{{PeerURLs: []string{tc.url}}}}
		if r := choose(t, in); r.Kind != tc.want {
			t.Errorf("%+v: %s: %s", tc, r.Kind, r.Plane.Verdict.Message)
		}
	}
}

// The flags that recover prints for a machine that is gone have to lead to a restore.
func TestPrintedFlagsSuffice(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"one-machine-gone", "one-gone-one-hangs"} {
		in := readReports(t, "testdata/outages/"+name)
		without, _ := RestoreWithout(choose(t, in).Plane)
		plane, err := topology.New(in, topology.Choice{Exclude: without.Exclude, Destroyed: without.Destroyed})
		kit.Must(t, err)
		if r := Choose(plane, false); r.Kind != Restore {
			t.Errorf("%s: %s: %s", name, r.Kind, plane.Verdict.Message)
		}
	}
}

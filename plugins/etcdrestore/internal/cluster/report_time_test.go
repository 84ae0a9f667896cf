package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// Every second of a run belongs to one activity, also if the run is interrupted and rolled back.
func TestAccount(t *testing.T) {
	t.Parallel()
	at := func(second int64, e journal.Event, step string) nodeapi.Event {
		return nodeapi.Event{Time: time.Unix(second, 0), Event: string(e), Step: step}
	}
	got := account([]nodeapi.Event{
		at(0, journal.Created, ""), at(1, journal.Intent, "stage/keep-manifests"), at(2, journal.Kept, ""), at(4, journal.Done, "stage/keep-manifests"),
		at(4, journal.Intent, "start/etcd"), at(64, journal.Intent, "start/etcd"), at(70, journal.Failed, "start/etcd"),
		at(71, journal.Undoing, "start/etcd"), at(75, journal.Undone, "start/etcd"), at(76, journal.Finished, ""),
	})
	want := []spentTime{
		{"", "between the steps", false, 3},
		{"stage/keep-manifests", "copying the manifests", false, 3},
		{"", "interrupted, until it was resumed", true, 60},
		{"start/etcd", "waiting for etcd to start and elect a leader", true, 6},
		{"start/etcd", "rolling back", false, 4},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	var m markdown
	node := reportedNode{Node: "cp1", Spent: got}
	node.Events = []nodeapi.Event{at(132, journal.Created, "")}
	restoreReport{Decision: &noderestore.Decision{ID: "19700101T000000Z-4f2a"}, Nodes: []reportedNode{node}}.timeSpent(&m)
	for _, row := range []string{"about 2m12s before the first job", "| all | waiting | 1m6s |", "| all | working and waiting | 1m16s |"} {
		if !strings.Contains(m.String(), row) {
			t.Errorf("no row %s in\n%s", row, m.String())
		}
	}
}

func TestEveryStepHasAnActivity(t *testing.T) {
	t.Parallel()
	for _, step := range noderestore.Steps() {
		if nodeapi.ActivityOf(step).What == "" {
			t.Errorf("%s has none", step)
		}
	}
}

// A normal wait after a restore is not reported as a fault, unless it takes too long.
func TestWhyNotYet(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		failed string
		waited time.Duration
		want   string
	}{
		{"Controllers", time.Second, "waiting for the controllers to acquire their leases"},
		{"Controllers", time.Minute, proof.ErrFailed.Error()},
		{"HashKV", time.Second, proof.ErrFailed.Error()},
	} {
		report := &proof.Report{Results: []proof.Result{{Check: "Nodes", State: proof.OK}, {Check: tc.failed, State: proof.Failed}}}
		if got := whyNotYet(report, tc.waited); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s after %s: %s", tc.failed, tc.waited, got)
		}
	}
}

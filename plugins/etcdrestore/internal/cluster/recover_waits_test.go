package cluster

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// The second survey is skipped only if the first is complete and fresh, and the user was not asked.
func TestSecondSurvey(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		age               time.Duration
		uncompared, asked bool
		surveys           int32
	}{
		"fresh":        {age: 2*time.Second - time.Millisecond, surveys: 1},
		"old":          {age: 2 * time.Second, surveys: 2},
		"not compared": {uncompared: true, surveys: 2},
		"asked":        {asked: true, surveys: 2},
	} {
		s, _ := saver(t, "")
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			nodes := &fleet.Nodes{}
			for _, a := range topologytest.Situation(t, 3, "cp1 leaderless, cp2 cp3 damaged").Answers {
				nodes.All = append(nodes.All, &fleettest.Node{Host: a.Host, Answer: func([]string) (any, error) {
					requests.Add(1)
					time.Sleep(3 * time.Second) // the age counts from the end
					return nodeapi.Status{Report: *a.Report}, nil
				}})
			}
			o := &RecoverOptions{ClusterOptions: s.ClusterOptions, freshFor: freshFor}
			r := &recovering{RecoverOptions: o, fleet: cli.Fleet(&o.ClusterOptions, nodes)}
			chosen, err := r.await(t.Context(), fleet.SurveyRequest{Compare: !tc.uncompared}, 0, func(*remedy.Remedy) bool { return true })
			kit.Must(t, err)
			if tc.asked {
				if err := r.ask(t.Context(), &screen{}); !errors.Is(err, output.ErrNoTerminal) {
					t.Fatalf("no question: %v", err)
				}
			}
			time.Sleep(tc.age)
			o.Yes = true
			kit.Must(t, r.confirm(t.Context(), &screen{}, chosen))
			if got := requests.Load(); got != 3*tc.surveys {
				t.Errorf("%s: %d requests, want %d surveys", name, got, tc.surveys)
			}
		})
	}
}

// A cluster that is down also waits for the staging.
func TestDowntimeWithStaging(t *testing.T) {
	t.Parallel()
	plan := &clusterrestore.Plan{Estimates: clusterrestore.Estimates{DowntimeSeconds: 30}}
	plan.Decision.Snapshot.Size = 25 * stagingRate
	for serves, want := range map[bool]string{true: "about 30 s ", false: "about 55 s "} {
		if got := (clusterPlanReport{plan: plan, serves: serves}).downtime(); !strings.HasPrefix(got, want) {
			t.Errorf("serves: %t: got %q, want %q", serves, got, want)
		}
	}
}

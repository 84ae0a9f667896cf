package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
)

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

package topology_test

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestObstacle checks which conditions prevent a restore or a rejoin.
func TestObstacle(t *testing.T) {
	t.Parallel()
	for fate, want := range map[string]string{
		"all well":               "",
		"cp1 stopped":            "",
		"cp1 empty":              "",
		"cp1 damaged":            "",
		"cp1 full":               "",
		"cp1 expired":            "",
		"cp1 not mounted":        "a disk is not mounted",
		"cp1 without a manifest": topology.NoManifest,
		"cp1 with two manifests": topology.NoManifest,
		"cp1 no kubelet":         "the kubelet is down",
	} {
		o := first(reportOf(topologytest.Situation(t, 1, fate), 0).Obstacles(nil))
		if o.Name != want || (o.Name != "") != (o.Message != "") {
			t.Errorf("%s: %q, want %q: %s", fate, o.Name, want, o.Message)
		}
	}
	for hidden, want := range map[string]string{
		"its restores":              "the records of restores cannot be read",
		"its containers":            "the container runtime is down",
		"the health of its kubelet": "the kubelet is down",
		"what etcd answers":         "",
	} {
		r := reportOf(topologytest.Situation(t, 1, "all well"), 0)
		facts()[hidden](r)
		if name := first(r.Obstacles(nil)).Name; name != want {
			t.Errorf("without %s: %q, want %q", hidden, name, want)
		}
	}
	r := reportOf(topologytest.Situation(t, 1, "all well"), 0)
	if name := first(r.Obstacles([]topology.Run{{Name: "20261126T115500Z-1", State: "unfinished"}})).Name; name != "a restore is not finished" {
		t.Errorf("during a restore: %q", name)
	}
	r.Root = false
	r.Health = topology.Health{Error: "certificate: permission denied"}
	if name := first(r.Obstacles(nil)).Name; name != "the report is incomplete" {
		t.Errorf("not as root: %q", name)
	}
}

func first(all []topology.Obstacle) (o topology.Obstacle) {
	if len(all) > 0 {
		o = all[0]
	}
	return o
}

package topology_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
)

// Of several clusters of one member, the one with the most writes stays. The writes of an idle Kubernetes do not count.
func TestKeepsClusterWithMostWrites(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		kubernetes bool
		ahead      int64
		want       string
	}{
		{false, 0, "cp1"},
		{false, 1, "cp3"},
		{true, 100, "cp1"},
		{true, 101, "cp3"},
	} {
		input := changed(t, allByHand+", no API")
		for _, a := range input.Answers {
			if !tc.kubernetes {
				a.Report.Role = &layout.Role{Etcd: true}
				a.Report.System = ""
			}
		}
		input.Answers[2].Report.Health.Revision += tc.ahead

		c := newPlane(t, input, topology.Choice{})
		if got := c.Clusters[0].Nodes[0]; got != tc.want {
			t.Errorf("%+v: %s stays: %s", tc, got, c.Verdict.Message)
		}
	}
}

// A member that lists the loopback first is asked at its other address.
func TestLoopbackIsNoAddress(t *testing.T) {
	t.Parallel()
	input := changed(t, "cp3 not asked, no API")
	for _, a := range input.Answers {
		a.Report.Data.Members[2].PeerURLs = []string{"https://[::1]:2380", "https://[fd00::3]:2380"}
	}
	if next := hint.Of(newPlane(t, input, topology.Choice{}).Check()); !strings.Contains(next, "--ssh fd00::3") {
		t.Error(next)
	}
}

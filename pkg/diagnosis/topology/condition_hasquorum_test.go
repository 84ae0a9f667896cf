package topology_test

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// If a node cannot ask its API server, the control plane is only healthy if another source shows that an API server serves.
func TestUnknownReadiness(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]string{
		"cp1 without admin.conf":                topology.StateHealthy,
		"cp1 without admin.conf, API times out": topology.StateUnknown,
		"cp1 without admin.conf, no API":        topology.StateUnknown,
	} {
		if v := newPlane(t, topologytest.Situation(t, 1, situation), topology.Choice{}).Verdict; v.State != want {
			t.Errorf("%s: %s: %s", situation, v.State, v.Message)
		}
	}
}

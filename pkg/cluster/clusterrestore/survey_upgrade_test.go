package clusterrestore

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

func TestKeepsUpgrade(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*Planned)
		want   bool
	}{
		"an older snapshot":   {func(*Planned) {}, true},
		"a newer snapshot":    {func(p *Planned) { p.Decision.Snapshot.Kubernetes = "v1.38.0" }, false},
		"an unknown version":  {func(p *Planned) { p.Decision.Snapshot.Kubernetes = "" }, false},
		"a downgrade":         {func(p *Planned) { p.Decision.Downgrade = "v1.36.3" }, false},
		"an excluded node":    {func(p *Planned) { p.Plane.Nodes[0].Excluded = true }, false},
		"nothing was checked": {func(p *Planned) { p.Checks = nil }, false},
	} {
		warning := preflight.Result{Check: versionCheck, Severity: preflight.Warning, Hint: "any words"}
		p := &Planned{
			Plan:  &Plan{Checks: map[string]*preflight.Report{"cp1": {Results: []preflight.Result{warning}}}},
			Plane: &topology.ControlPlane{Nodes: []topology.Node{{Report: &topology.Report{APIServer: topology.APIServer{Version: "1.37.0"}}}}},
		}
		p.Decision.Snapshot.Kubernetes = "v1.36.3"
		tc.change(p)
		if got := p.KeepsUpgrade(); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

package clusterrestore

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

func TestKeepsUpgrade(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*Plan)
		want   bool
	}{
		"an older snapshot":   {func(*Plan) {}, true},
		"a newer snapshot":    {func(p *Plan) { p.Decision.Snapshot.Kubernetes = "v1.38.0" }, false},
		"an unknown version":  {func(p *Plan) { p.Decision.Snapshot.Kubernetes = "" }, false},
		"a downgrade":         {func(p *Plan) { p.Decision.Downgrade = "v1.36.3" }, false},
		"an excluded node":    {func(p *Plan) { p.Request.Plane.Nodes[0].Excluded = true }, false},
		"nothing was checked": {func(p *Plan) { p.Checks = nil }, false},
	} {
		warning := preflight.Result{Check: versionCheck, Severity: preflight.Warning, Hint: "any words"}
		p := &Plan{
			Checks:  map[string]*preflight.Report{"cp1": {Results: []preflight.Result{warning}}},
			Request: Request{Plane: &topology.ControlPlane{Nodes: []topology.Node{{Report: &topology.Report{APIServer: topology.APIServer{Version: "1.37.0"}}}}}},
		}
		p.Decision.Snapshot.Kubernetes = "v1.36.3"
		tc.change(p)
		if got := p.KeepsUpgrade(); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

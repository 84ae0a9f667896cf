package remedy

import (
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestTaskHasPeers(t *testing.T) {
	t.Parallel()
	r := &Remedy{Plane: choose(t, topologytest.Situation(t, 3, "all well")).Plane}
	for _, n := range r.Plane.Nodes {
		n.Report.APIServer.Safeguards.Encryption = "/etc/keys.yaml"
		n.Report.APIServer.Ready = new(n.Name != "cp2")
	}
	r.Actions = []*Action{newAction(on("cp1", decision.RestoreManifest{Component: "kube-apiserver"}))}
	require := func(want ...string) {
		t.Helper()
		var got []string
		for _, p := range r.task(r.Actions[0]).Peers {
			got = append(got, p.Node)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	require("cp3", "cp2")
	r.Plane.Node("cp2").Report.Repairs.Edited = []string{"kube-apiserver"}
	require("cp3")
}

func TestLostSafeguardsNeedConsent(t *testing.T) {
	t.Parallel()
	a := newAction(on("cp1", decision.RestoreManifest{Component: "kube-apiserver"}))
	a.Effect = nodefix.Effect{Changes: []string{"kube-apiserver.yaml"}, Weakens: true}
	r := &Remedy{Plane: &topology.ControlPlane{}, Actions: []*Action{a}}
	if got := r.Consents(); !slices.Equal(got, []Risk{Reconfigure, Safeguards}) {
		t.Errorf("got %q", got)
	}
}

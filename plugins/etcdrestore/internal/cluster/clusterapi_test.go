package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// Each source is enough for the question to say how to pause Cluster API.
func TestPauseWarning(t *testing.T) {
	t.Parallel()
	named := &nodesetup.ManagedCluster{Namespace: "fleet", Name: "prod"}
	planFor := func(c *nodesetup.ManagedCluster) *clusterrestore.Plan {
		return &clusterrestore.Plan{Decision: noderestore.Decision{ClusterAPI: c}}
	}
	installedBy := func(name string) *topology.ControlPlane {
		setup := &nodesetup.Setup{Installer: &nodesetup.Installer{Name: name}}
		return &topology.ControlPlane{Nodes: []topology.Node{{}, {Report: &topology.Report{Setup: setup}}}}
	}
	const patch = "kubectl --context MANAGEMENT -n fleet patch clusters.cluster.x-k8s.io prod --type merge -p '{\"spec\":{\"paused\":true}}'\n"

	for name, tc := range map[string]struct {
		plane *topology.ControlPlane
		plan  *clusterrestore.Plan
		want  string
	}{
		"the snapshot":            {nil, planFor(named), patch},
		"the API server":          {&topology.ControlPlane{Kubernetes: &topology.Kubernetes{ClusterAPI: named}}, planFor(nil), patch},
		"a file of a node":        {installedBy(nodesetup.ClusterAPI), planFor(nil), "-n NAMESPACE patch clusters.cluster.x-k8s.io CLUSTER "},
		"EKS Anywhere":            {nil, planFor(&nodesetup.ManagedCluster{Namespace: "eksa-system", Name: "prod"}), "prod anywhere.eks.amazonaws.com/paused=true\n"},
		"another installer":       {installedBy(nodesetup.Kind), planFor(nil), ""},
		"another cluster's Nodes": {&topology.ControlPlane{Kubernetes: &topology.Kubernetes{ClusterAPI: named, Unproven: true}}, planFor(nil), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := clusterPlanReport{plan: tc.plan, pause: pauseWarning(tc.plane, tc.plan)}
			s := &screen{Pause: r.pause}
			for _, text := range []string{r.confirmation(hint.Target{}).Words(), r.Words(), s.Words()} {
				if warns := strings.Contains(text, "Cluster API"); warns != (tc.want != "") || !strings.Contains(text, tc.want) {
					t.Errorf("want %q in:\n%s", tc.want, text)
				}
			}
		})
	}
}

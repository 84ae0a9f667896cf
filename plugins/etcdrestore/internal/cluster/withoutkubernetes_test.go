package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// TestTextsWithoutKubernetes checks that status and the result of a restore mention API servers only if something shows
// that Kubernetes uses the etcd.
func TestTextsWithoutKubernetes(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		units      bool
		hosts      int    // that are asked; the fourth is a control-plane node
		system     string // UID of the namespace kube-system
		kubernetes bool
	}{
		"units":                   {true, 3, "", false},
		"units with its data":     {true, 3, "uid", true},
		"units and an API server": {true, 4, "", true},
		"static pods":             {false, 3, "", true},
		"no host":                 {true, 0, "", true},
	} {
		in := ownHosts(t, 3, "no API", tc.units)
		in.Answers = in.Answers[:tc.hosts]
		for _, a := range in.Answers {
			a.Report.System = tc.system
		}
		plane, o := advise(t, in, topology.Choice{})
		status := o.newClusterStatus(plane)
		status.onlyEtcd = withoutKubernetes(plane)
		result := clusterResult{Outcome: "complete", onlyEtcd: true, plane: plane}
		if text := status.Words() + result.Words(); strings.Contains(text, "API") != tc.kubernetes {
			t.Errorf("%s: mentioning an API server should be %v:\n%s", name, tc.kubernetes, text)
		}
	}
}

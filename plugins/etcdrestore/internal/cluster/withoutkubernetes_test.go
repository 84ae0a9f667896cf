package cluster

import (
	"strings"
	"testing"
)

// The result of a restore only suggests kubectl if Kubernetes is known to use the etcd.
func TestResultWithoutKubernetes(t *testing.T) {
	t.Parallel()
	for _, onlyEtcd := range []bool{false, true} {
		r := clusterResult{Outcome: "complete", onlyEtcd: onlyEtcd, command: strings.Clone, aimed: strings.Clone}
		if text := r.Words(); strings.Contains(text, "kubectl get") == onlyEtcd || !strings.Contains(text, "prune") {
			t.Errorf("only etcd: %v\n%s", onlyEtcd, text)
		}
	}
}

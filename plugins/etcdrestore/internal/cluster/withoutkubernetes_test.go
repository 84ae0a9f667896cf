package cluster

import (
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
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

// Without a kubeconfig, the commands that manage archivers name the alternative.
func TestArchiversWithoutKubeconfig(t *testing.T) {
	t.Parallel()
	empty := t.TempDir() + "/config"
	kit.Must(t, os.WriteFile(empty, nil, 0o600))
	o := &shared.ClusterOptions{Options: shared.NewOptions()}
	*o.KubeConfig = empty
	if _, err := archiversConfig(o); !strings.Contains(output.HintOf(err), "etcdctl-snapshot-x archive") {
		t.Errorf("%v, with the hint %q", err, output.HintOf(err))
	}
}

// The commands after archive install connect to the same cluster.
func TestInstalledKeepsFlags(t *testing.T) {
	t.Parallel()
	text := archiveInstalled{URL: "s3://backups/prod", program: "x", way: " --context prod", encrypted: true}.Words()
	for _, want := range []string{"x archive keep-pki s3://backups/prod --context prod\n", "x archive status --context prod\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}

package results_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
)

// TestRebuildPlan checks that the plan lists which manual changes in the manifests are restored, and
// which are not.
func TestRebuildPlan(t *testing.T) {
	t.Parallel()
	got := results.RebuildPlan{Plan: &noderebuild.Plan{
		Snapshot: "s3://backups/prod", PKI: "what was kept in the archive", Version: "v1.37.2", DataDir: "/var/lib/etcd",
		Member: "cp1", Address: "2001:db8::11", Endpoint: "[2001:db8::1]:6443", WasAt: "https://old.example.com:6443",
		Carried: map[string][]string{
			"kube-apiserver": {"--audit-policy-file=/etc/audit/policy.yaml", "--service-account-issuer=a", "--service-account-issuer=b", "HTTPS_PROXY=proxy", "/etc/audit"},
			"etcd":           {"--quota-backend-bytes=8589934592"},
		},
		Lost: map[string][]string{"kube-apiserver": {"resources", "--bind-address=2001:db8::7"}},
	}}.Words()
	const want = `The cluster will be rebuilt on cp1, at 2001:db8::11
  Snapshot:     s3://backups/prod
  CA:           what was kept in the archive
  Kubernetes:   v1.37.2
  API server:   https://[2001:db8::1]:6443, for all nodes
  Data:         /var/lib/etcd
  Kept edits:   etcd: --quota-backend-bytes
  Kept edits:   kube-apiserver: --audit-policy-file, --service-account-issuer,
                HTTPS_PROXY, /etc/audit
  Lost edits:   kube-apiserver: resources, --bind-address=2001:db8::7
  Old Nodes:    all other control-plane Nodes are deleted

Workers use the API server at https://old.example.com:6443. When the new API
server is ready, run on each worker:
  sed -i 's#server: .*#server: https://[2001:db8::1]:6443#' /etc/kubernetes/kubelet.conf
  systemctl restart kubelet
Your own kubeconfig contains the old address, too.
`
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestDescribeCluster(t *testing.T) {
	t.Parallel()
	kubeconfig := filepath.Join(t.TempDir(), "config")
	kit.Must(t, os.WriteFile(kubeconfig, []byte(`{"current-context": "prod",
"clusters": [{"name": "a", "cluster": {"server": "https://127.0.0.1:1"}}, {"name": "b", "cluster": {"server": "https://me:secret@127.0.0.2:1"}}],
"contexts": [{"name": "prod", "context": {"cluster": "a"}}, {"name": "test", "context": {"cluster": "b"}}]}`), 0o600))

	const prod = "context prod, API server https://127.0.0.1:1"
	for _, tc := range []struct {
		context, set string
		ssh          []string
		kubernetes   *topology.Kubernetes
		want         string
	}{
		{want: prod},
		{context: "test", want: "context test, API server https://127.0.0.2:1"},
		{set: "milvus/etcd", want: "StatefulSet milvus/etcd in " + prod},
		{ssh: []string{"cp1", "cp2"}, want: "over ssh: cp1 and cp2"},
		{ssh: []string{"cp1"}, kubernetes: &topology.Kubernetes{Unproven: true}, want: "over ssh: cp1"},
		{ssh: []string{"cp1"}, kubernetes: &topology.Kubernetes{}, want: prod + "; over ssh: cp1"},
	} {
		o := &ClusterOptions{Options: NewOptions(), SSH: tc.ssh}
		*o.KubeConfig = kubeconfig
		*o.Context = tc.context
		o.StatefulSet.Target = tc.set
		if got := DescribeCluster(o, &topology.ControlPlane{Kubernetes: tc.kubernetes}); got != tc.want {
			t.Errorf("%q, want %q", got, tc.want)
		}
	}
}

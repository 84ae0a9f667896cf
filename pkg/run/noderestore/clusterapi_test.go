package noderestore

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// In an outage, only the snapshot shows that Cluster API manages the machines.
func TestClusterAPIInSnapshot(t *testing.T) {
	t.Parallel()
	config := fixture.Value{Key: "/registry/configmaps/kube-system/kubeadm-config", Value: []byte(`{"apiVersion":"v1","kind":"ConfigMap",
"metadata":{"name":"kubeadm-config"},"data":{"ClusterConfiguration":"kind: ClusterConfiguration\nkubernetesVersion: v1.37.0\netcd: {local: {dataDir: /var/lib/etcd}}"}}`)}
	node := func(name, label, annotations string) fixture.Value {
		return fixture.Value{Key: "/registry/minions/" + name, Value: fmt.Appendf(nil,
			`{"apiVersion":"v1","kind":"Node","metadata":{"name":%q,"labels":{%q:""},"annotations":{%s}}}`, name, label, annotations)}
	}
	const managed = `"cluster.x-k8s.io/cluster-name":"prod","cluster.x-k8s.io/cluster-namespace":"fleet"`

	for name, tc := range map[string]struct {
		control, worker string
		want            *nodesetup.ManagedCluster
	}{
		"no machine":       {},
		"only the workers": {worker: managed},
		"all machines":     {control: managed, worker: managed, want: &nodesetup.ManagedCluster{Namespace: "fleet", Name: "prod"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml", "")
			objects := []fixture.Value{config, node("cp1", controlPlaneRole, tc.control), node("w1", "worker", tc.worker)}
			kit.Must(t, os.Remove(w.snapshot), fixture.Write(w.snapshot, fixture.Options{Keys: 60, Bytes: 100_000, Also: objects}))

			plan := w.plan(t, "")
			if diff := cmp.Diff(tc.want, plan.Decision.ClusterAPI); diff != "" {
				t.Error(diff)
			}
			if tc.want != nil && !strings.Contains(plan.Node.Why, "Cluster API manages") {
				t.Errorf("the mode is %s because %q", plan.Node.Mode, plan.Node.Why)
			}
		})
	}
}

package noderestore

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Helper pods are copied to the new etcd unchanged, and nothing else is copied.
func TestHelpersAreCopied(t *testing.T) {
	t.Parallel()
	const helper, other = "/registry/pods/kube-system/etcd-restore-0123456789", "/registry/pods/kube-system/etcd-restore-abcdef0123"
	start := func(values map[string]string) *clientv3.Client {
		cluster := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
		cluster.Start(t)
		client := cluster.Client(t)
		for key, value := range values {
			_, err := client.Put(t.Context(), key, value)
			kit.Must(t, err)
		}
		return client
	}
	old := start(map[string]string{helper: "a", other: "b", helper + "-cp1": "of an agent", "/registry/pods/kube-system/etcd-cp1": "c", "/registry/pods/shop/etcd-restore-0123456789": "d"})
	restored := start(map[string]string{other: "of another node"})
	writeHelpers(t.Context(), restored, readHelpers(t.Context(), old, "registry"))
	found, err := restored.Get(t.Context(), "/", clientv3.WithPrefix())
	kit.Must(t, err)
	got := map[string]string{}
	for _, kv := range found.Kvs {
		got[string(kv.Key)] = string(kv.Value)
	}
	if diff := cmp.Diff(map[string]string{helper: "a", other: "of another node"}, got); diff != "" {
		t.Error(diff)
	}
}

package kubeadm

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestSetServerFlags(t *testing.T) {
	t.Parallel()
	const head = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
	for config, changes := range map[string]bool{
		"etcd: {external: {endpoints: ['https://a:1', 'https://b:1']}}":                    true,
		"apiServer: {extraArgs: [{name: etcd-servers, value: 'https://a:1,https://b:1'}]}": true,
		"etcd: {external: {endpoints: ['https://new:1']}}":                                 false,
		"etcd: {local: {dataDir: /data}}":                                                  false,
	} {
		got, err := SetServerFlags([]byte(head+config), map[string]string{"etcd-servers": "https://new:1"})
		kit.Must(t, err)
		isNew := strings.Contains(string(got), "https://new:1") && !strings.Contains(string(got), "https://a:1")
		if changes && !isNew || !changes && string(got) != head+config {
			t.Errorf("%s: %s", config, got)
		}
	}
}

func TestEtcdServers(t *testing.T) {
	t.Parallel()
	const (
		head     = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
		external = "etcd: {external: {endpoints: ['https://a:1', 'https://b:1']}}\n"
		flag     = "apiServer: {extraArgs: [{name: etcd-servers, value: 'https://c:1,https://d:1'}]}\n"
	)
	for config, want := range map[string][]string{
		head:                   nil,
		head + external:        {"https://a:1", "https://b:1"},
		head + external + flag: {"https://c:1", "https://d:1"},
		"[":                    nil,
	} {
		if got := EtcdServers([]byte(config)); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", config, got, want)
		}
	}
}

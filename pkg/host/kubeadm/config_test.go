package kubeadm_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// All these configurations mean kubeadm's default directory, and can get another one.
func TestDefaultDataDir(t *testing.T) {
	t.Parallel()
	const rest = "apiVersion: kubeadm.k8s.io/v1beta3\nkind: ClusterConfiguration\nlarge: 9007199254740993\n"
	for etcd, omitted := range map[string]bool{
		"":                                true,
		"etcd:":                           true,
		"etcd: {}":                        true,
		"etcd: {local: {}}":               true,
		"etcd: {local: {imageTag: kept}}": true,
		`etcd: {local: {dataDir: ""}}`:    true,
		"etcd: {local: {dataDir: null}}":  true,
		"etcd: {local: {dataDir: /var/lib/etcd/}}":                              false,
		"etcd: {local: {dataDir: &x /var/lib/etcd, imageTag: kept}}\nother: *x": false,
	} {
		config := []byte(rest + etcd + "\n")
		if dir, err := kubeadm.DataDir(config); err != nil || dir != "/var/lib/etcd" {
			t.Errorf("%s: got %q, %v", etcd, dir, err)
		}
		if got := kubeadm.OmitsDataDir(config); got != omitted {
			t.Errorf("%s: omitted is %v", etcd, got)
		}
		if same, err := kubeadm.SetDataDir(config, "/var/lib/etcd"); err != nil || string(same) != string(config) {
			t.Errorf("%s: the same directory has changed it: %v\n%s", etcd, err, same)
		}

		edited, err := kubeadm.SetDataDir(config, "/srv/etcd")
		kit.Must(t, err)
		dir, err := kubeadm.DataDir(edited)
		kit.Must(t, err)
		text := string(edited)
		keptAll := strings.Contains(text, "9007199254740993") && strings.Contains(text, "kept") == strings.Contains(etcd, "kept")
		if dir != "/srv/etcd" || !keptAll || strings.Count(text, "/srv/etcd") != 1 {
			t.Errorf("%s: got\n%s", etcd, text)
		}
	}
}

package noderebuild

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const testdata = "../../../test/tools/kubeadm/testdata/plain/"

func manifest(t *testing.T, component string) string {
	t.Helper()
	text, err := os.ReadFile(testdata + "manifests/" + component + ".yaml")
	kit.Must(t, err)
	return string(text)
}

// TestCarry carries manual edits over from a backup of manifests, in any of its possible directories. The backup itself
// is never copied to the kubelet's directory. Missing directories for logs are created, those for keys are not.
func TestCarry(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"/etc/kubernetes/manifests", kubeadm.OldManifests} {
		w := newWorld(t, "old.example.com:6443")
		root := filepath.Join(t.TempDir(), "cp1")
		kit.Must(t, os.CopyFS(filepath.Join(root, pkiDir), os.DirFS(w.plan.PKI)))
		w.plan.PKI = filepath.Dir(root)
		made := kubeadm.ManifestTexts{}
		for _, component := range nodesetup.Components() {
			text := manifest(t, component)
			made[component] = []byte(text)
			write(t, filepath.Join(root, folder, component+".yaml"), strings.NewReplacer(
				"--secure-port=6443", "--secure-port=7443\n    - --audit-log-path=/logs/log\n    - --encryption-provider-config=/keys/keys.yaml",
				"    volumeMounts:\n    - mountPath: /etc/ssl", "    volumeMounts:\n    - {name: keys, mountPath: /keys}\n    - {name: logs, mountPath: /logs}\n    - mountPath: /etc/ssl",
				"  volumes:\n", "  volumes:\n  - {name: keys, hostPath: {path: /srv/keys, type: Directory}}\n  - {name: logs, hostPath: {path: /srv/logs}}\n",
			).Replace(text))
		}
		write(t, filepath.Join(root, "/srv/keys/keys.yaml"), "keys")
		write(t, filepath.Join(root, "/etc/kubernetes/pki/apiserver.crt"), "of the old machine")

		var err error
		w.plan.Files, err = filesIn(w.plan.PKI, "cp1")
		kit.Must(t, err)
		if len(w.plan.Files) != len(kubeadm.AuthorityFiles())+1 {
			t.Errorf("files for the machine: %v", w.plan.Files)
		}
		var cluster map[string]any
		text, err := os.ReadFile(testdata + "kubeadm-config.yaml")
		kit.Must(t, err, yaml.Unmarshal(text, &cluster))
		kit.Must(t, w.plan.carryEdits(cluster, func(address string) (kubeadm.ManifestTexts, error) {
			if address != "198.51.100.11" || w.plan.port() != 7443 {
				t.Errorf("the old machine is at %s, port %d", address, w.plan.port())
			}
			made["kube-apiserver"] = []byte(strings.Replace(string(made["kube-apiserver"]), "--secure-port=6443", "--secure-port=7443", 1))
			return made, nil
		}))
		want := map[string]any{
			"extraArgs": []any{
				map[string]any{"name": "audit-log-path", "value": "/logs/log"},
				map[string]any{"name": "encryption-provider-config", "value": "/keys/keys.yaml"},
			},
			"extraVolumes": []any{
				map[string]any{"name": "keys", "hostPath": "/srv/keys", "mountPath": "/keys", "readOnly": false, "pathType": "Directory"},
				map[string]any{"name": "logs", "hostPath": "/srv/logs", "mountPath": "/logs", "readOnly": false, "pathType": "DirectoryOrCreate"},
			},
		}
		if diff := cmp.Diff(want, cluster["apiServer"]); diff != "" || len(w.plan.Lost) > 0 {
			t.Errorf("lost %v, -want +got\n%s", w.plan.Lost, diff)
		}
	}
}

// TestCarryNothingOld checks that flags with etcd's old addresses or log directory are removed from the configuration:
// without the restored log, etcd would create another cluster with the data.
func TestCarryNothingOld(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "old.example.com:6443")
	arg := func(name, value string) any { return map[string]any{"name": name, "value": value} }
	quota := arg("quota-backend-bytes", "8589934592")
	local := map[string]any{"extraArgs": []any{arg("wal-dir", "/var/lib/etcd/wal"), arg("initial-cluster-state", "existing"), quota}}
	kit.Must(t, w.plan.carryEdits(map[string]any{"etcd": map[string]any{"local": local}}, nil))
	if diff := cmp.Diff([]any{quota}, local["extraArgs"]); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if diff := cmp.Diff(map[string][]string{"etcd": {"--wal-dir=/var/lib/etcd/wal"}}, w.plan.Lost); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}

// TestOldHostMatcher checks that only values with the address of a removed machine are recognized, not similar ones.
func TestOldHostMatcher(t *testing.T) {
	t.Parallel()
	machine := func(host string) contents.Machine {
		return contents.Machine{Names: []string{"cp"}, Hosts: []string{host}}
	}
	p := &Plan{Address: "198.51.100.1", old: []contents.Machine{machine("198.51.100.1"), machine("cp2.example.org"), machine("2001:db8::1"), {Hosts: []string{"198.51.100.8"}}}}
	for value, want := range map[string]bool{
		"http://127.0.0.1:2381,http://198.51.100.1:2381": true, "198.51.100.1": true, "https://[2001:db8::1]:2381": true, "https://cp2.example.org:2379": true,
		"198.51.100.11": false, "198.51.100.8": false, "8.198.51.100.1": false, "0.0.0.0": false, "/etc/kubernetes/cp2": false, "https://acp2.example.org": false,
	} {
		if got := p.oldHostMatcher()(value); got != want {
			t.Errorf("%s: %t", value, got)
		}
	}
	p.old = p.old[:1]
	if p.oldHostMatcher()("198.51.100.1") {
		t.Error("the new machine has the address of the only old one, which counts as removed")
	}
}

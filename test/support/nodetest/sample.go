package nodetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// Sample writes one of the etcd manifests in the testdata of package staticpod, and minimal ones for the other
// components. change contains pairs of old and new strings to replace in it. The node is in dir, so dir is added before
// the paths of etcd's data. Sample returns the directory of the manifests.
func Sample(t testing.TB, dir, manifest string, change ...string) string {
	t.Helper()
	need.Linux(t)
	text, err := os.ReadFile(filepath.Join(root(t), "pkg/host/staticpod/testdata", manifest))
	kit.Must(t, err)
	for i := 0; i < len(change); i += 2 {
		if !strings.Contains(string(text), change[i]) {
			t.Fatalf("%q is not in the manifest", change[i])
		}
		text = []byte(strings.ReplaceAll(string(text), change[i], change[i+1]))
	}
	var paths []string
	for _, volume := range []string{"/var/lib/etcd", "/mnt/", "/srv/"} {
		paths = append(paths, volume, dir+volume)
	}
	folder := filepath.Join(dir, "/etc/kubernetes/manifests")
	kit.Must(t, os.MkdirAll(folder, 0o755))
	kit.Must(t, os.WriteFile(filepath.Join(folder, "etcd"+filepath.Ext(manifest)), []byte(strings.NewReplacer(paths...).Replace(string(text))), 0o600))
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
		kit.Must(t, os.WriteFile(filepath.Join(folder, name+".yaml"), []byte(`apiVersion: v1
kind: Pod
metadata: {name: `+name+`, namespace: kube-system, labels: {component: `+name+`}}
spec:
  containers:
  - {name: `+name+`, image: "registry.k8s.io/`+name+`:v1.37.2", command: [`+name+`]}
`), 0o600))
	}
	return folder
}

// root returns the root of the repository.
func root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	kit.Must(t, err)
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("no go.mod above the test")
	return ""
}

package nodetest

import (
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// KubeadmManifest returns kubeadm's manifest of a component at 127.0.0.1, with more settings. Each is a flag, or a volume in the
// form HOST:CONTAINER.
func KubeadmManifest(t testing.TB, component string, settings ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root(t), "test/tools/kubeadm/testdata/plain/manifests", component+".yaml"))
	kit.Must(t, err)

	text := strings.ReplaceAll(string(data), "198.51.100.11", "127.0.0.1")
	addAfter := func(line, added string) { text = strings.Replace(text, "\n"+line+"\n", "\n"+line+"\n"+added+"\n", 1) }
	for _, setting := range settings {
		if strings.HasPrefix(setting, "-") {
			addAfter("    - "+component, "    - "+setting)
			continue
		}
		host, container, _ := strings.Cut(setting, ":")
		name := strings.NewReplacer("/", "x", ".", "x").Replace(container)
		addAfter("    volumeMounts:", "    - {name: "+name+", mountPath: "+container+"}")
		addAfter("  volumes:", "  - {name: "+name+", hostPath: {path: "+host+"}}")
	}
	return text
}

// WriteControlPlane writes kubeadm's manifests, and a placeholder for each file of the CAs.
func (n *Node) WriteControlPlane(t testing.TB) {
	t.Helper()
	for _, component := range nodesetup.Components() {
		n.Write(t, path.Join(nodesetup.DefaultManifests, component+".yaml"), KubeadmManifest(t, component))
	}
	for _, name := range kubeadm.AuthorityFiles() {
		n.Write(t, path.Join(nodesetup.DefaultCertificates, name), "placeholder")
	}
}

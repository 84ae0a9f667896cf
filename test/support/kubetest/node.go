package kubetest

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// OnNode runs a static program as if it were on the control-plane node, so that --local finds etcd. The directory root
// becomes its root and its working directory. Besides the manifests, it only sees the temporary directories of the
// test that has started the cluster.
func (c *Cluster) OnNode(t etcdtest.T, root, program string, args ...string) Result {
	t.Helper()
	need.Linux(t)
	need.Program(t, "unshare", "mount", "chroot")
	m, manifests := c.Etcd.Members[0], filepath.Join(root, "etc/kubernetes/manifests")
	must(t, os.MkdirAll(manifests, 0o700))
	must(t, os.WriteFile(filepath.Join(manifests, "etcd.yaml"), fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Pod",
  "metadata": {"name": "etcd", "namespace": "kube-system", "labels": {"component": "etcd"}},
  "spec": {"hostNetwork": true, "volumes": [{"name": "data", "hostPath": {"path": %[2]q}}], "containers": [{"name": "etcd", "image": "lab.test/etcd:3.7.0",
    "volumeMounts": [{"name": "data", "mountPath": %[2]q}], "command": ["etcd", "--name=%[1]s", "--data-dir=%[2]s", "--initial-cluster=%[1]s=%[4]s",
      "--listen-client-urls=%[3]s", "--advertise-client-urls=%[3]s", "--listen-peer-urls=%[4]s", "--initial-advertise-peer-urls=%[4]s"]}]}}`,
		m.Name, m.DataDir, m.ClientURL, m.PeerURL), 0o600))
	const enter = `set -eu; cd "$1"; mkdir -p proc dev tmp var/lib ".$2"; touch dev/null kubectl-etcd_restore
mount -t proc proc proc; mount --bind /dev/null dev/null; mount --bind "$2" ".$2"; mount --bind "$3" kubectl-etcd_restore
shift 3; exec chroot . /kubectl-etcd_restore "$@"`
	return c.Run(t, "", "/usr/bin/env", append([]string{"unshare", "-rmpf", "sh", "-c", enter, "sh", root, filepath.Dir(c.dir), program}, args...)...)
}

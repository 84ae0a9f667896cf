//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// All machines of the control plane are destroyed with their disks, twice, and replaced by machines with
// other addresses. The workers reconnect without help, and none of their containers ends. With E2E_FULL=1,
// the cluster is finally also rebuilt by hand, for comparison.
func TestAllMachinesGone(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3, Workers: 2})
	replicas := int32(2)
	s.scale(t, replicas)
	s.runOnWorkers(t, "first")
	type disaster struct {
		name    string
		address int
		rebuild func(t *testing.T, kept string)
	}
	disasters := []disaster{{"second", 211, s.rebuild}, {"third", 221, s.rebuild}}
	if full() {
		disasters = append(disasters, disaster{"by-hand", 231, s.rebuildByHand})
	}
	for _, disaster := range disasters {
		kept := s.keepElsewhere(t)
		running := map[*lab.Node][]string{}
		for _, w := range s.Workers() {
			running[w] = w.Running(t)
		}

		s.informer.Close() // the cluster that it watches is about to be destroyed
		began := time.Now()
		s.Replace(t, disaster.address, s.Nodes()...)
		disaster.rebuild(t, kept)
		s.connect(t)
		s.runOnWorkers(t, disaster.name)
		t.Logf("everything works %.0f s after the machines were destroyed", time.Since(began).Seconds())

		replicas += 2
		s.scale(t, replicas)
		s.requireOneCluster(t)
		for w, before := range running {
			now := w.Running(t)
			for _, id := range before {
				if !slices.Contains(now, id) {
					t.Errorf("%s: container %s has ended\n%s", w.Name, id, w.Must(t, "crictl", "ps", "-a"))
				}
			}
		}
	}
}

// runOnWorkers starts a pod on each worker. No controller would restart these pods.
func (s *scene) runOnWorkers(t *testing.T, name string) {
	t.Helper()
	image := s.node.Image(t, "pause")
	for _, w := range s.Workers() {
		s.kubectl(t, "run", name+"-"+w.Name, "-n", s.objects.Namespace, "--image", image, "--image-pull-policy=Never",
			"--overrides", fmt.Sprintf(`{"spec": {"nodeName": %q}}`, w.Name))
	}
	s.kubectl(t, "wait", "pod", "--all", "-n", s.objects.Namespace, "--for=condition=Ready", "--timeout=120s")
}

func (s *scene) scale(t *testing.T, replicas int32) {
	t.Helper()
	kit.Must(t, s.objects.Deploy(t.Context(), "web", s.node.Image(t, "pause"), replicas))
	s.eventually(t, func(ctx context.Context) error { return s.objects.Reconciled(ctx, "web", replicas) })
}

// keepElsewhere copies the files for rebuilding a cluster without its machines to a directory: a snapshot,
// the CA files and kubeadm's configuration.
func (s *scene) keepElsewhere(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	s.node.Snapshot(t, snapshot)
	kit.Must(t, os.WriteFile(filepath.Join(dir, "snapshot.db"), s.node.Read(t, snapshot), 0o600), os.MkdirAll(filepath.Join(dir, "pki/etcd"), 0o700),
		os.WriteFile(filepath.Join(dir, "kubeadm.yaml"), []byte(s.configuration(t, "kubeadm-config", "ClusterConfiguration")+"\n---\n"+s.configuration(t, "kubelet-config", "kubelet")), 0o600))
	for _, name := range strings.Fields("ca.crt ca.key front-proxy-ca.crt front-proxy-ca.key etcd/ca.crt etcd/ca.key sa.key sa.pub") {
		kit.Must(t, os.WriteFile(filepath.Join(dir, "pki", name), s.node.Read(t, "/etc/kubernetes/pki/"+name), 0o600))
	}
	return dir
}

// rebuild rebuilds the cluster on the new machines with the plugin.
func (s *scene) rebuild(t *testing.T, kept string) {
	t.Helper()
	work := s.Workstation(t, programs())
	r := work.Must(t, append([]string{
		plugin, "rebuild", filepath.Join(kept, "snapshot.db"), "--pki", filepath.Join(kept, "pki"), "--assert-destroyed", "cp1,cp2,cp3", "--yes", "-o", "json", strings.TrimSpace(anyMachine),
	}, work.SSH()...)...)
	requireJSON(t, "ClusterRebuild", r)
	t.Logf("three control-plane nodes after %.0f s\n%s", r.Took.Seconds(), r.Stderr)
}

// rebuildByHand rebuilds the cluster with the commands of etcd and kubeadm, without pauses between them.
func (s *scene) rebuildByHand(t *testing.T, kept string) {
	t.Helper()
	began := time.Now()
	for _, n := range s.Nodes() {
		kit.Must(t, os.CopyFS(n.Disk("/etc/kubernetes/pki"), os.DirFS(filepath.Join(kept, "pki"))))
	}
	for _, name := range []string{"snapshot.db", "kubeadm.yaml"} {
		text, err := os.ReadFile(filepath.Join(kept, name))
		kit.Must(t, err)
		s.node.Write(t, "/root/"+name, text, 0o600)
	}
	join := s.node.Shell(t, `
		etcdutl snapshot restore /root/snapshot.db --data-dir /var/lib/etcd --bump-revision 1000000000 --mark-compacted \
			--name cp1 --initial-cluster "cp1=https://$1:2380" --initial-advertise-peer-urls "https://$1:2380" >&2
		printf '\n---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {advertiseAddress: %s}\n' "$1" >>/root/kubeadm.yaml
		kubeadm init --config /root/kubeadm.yaml --skip-phases=addon --ignore-preflight-errors=DirAvailable--var-lib-etcd,SystemVerification >&2
		export KUBECONFIG=/etc/kubernetes/admin.conf
		kubectl delete node cp2 cp3 >&2
		kubeadm token create --print-join-command`, s.node.Address(t))
	t.Logf("by hand: the first API server after %.0f s", time.Since(began).Seconds())
	for _, n := range s.Nodes()[1:] {
		n.Shell(t, strings.TrimSpace(join)+" --control-plane --skip-phases=control-plane-prepare/download-certs --apiserver-advertise-address "+n.Address(t)+anyMachine)
	}
	t.Logf("by hand: three control-plane nodes after %.0f s", time.Since(began).Seconds())
}

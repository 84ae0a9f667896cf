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
// other addresses. The workers reconnect without help, and none of their containers ends.
func TestAllMachinesGone(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3, Workers: 2})
	replicas := int32(2)
	s.scale(t, replicas)
	s.runOnWorkers(t, "first")
	for _, address := range []int{211, 221} {
		kept := s.keepElsewhere(t)
		running := map[*lab.Node][]string{}
		for _, w := range s.Workers() {
			running[w] = w.Running(t)
		}

		s.informer.Close() // the cluster that it watches is about to be destroyed
		began := time.Now()
		s.Replace(t, address, s.Nodes()...)
		s.rebuild(t, kept)
		s.connect(t)
		s.runOnWorkers(t, fmt.Sprint("at-", address))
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

// keepElsewhere copies the files for rebuilding a cluster without its machines to a directory: a snapshot
// and the CA files.
func (s *scene) keepElsewhere(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	s.node.Snapshot(t, snapshot)
	kit.Must(t, os.WriteFile(filepath.Join(dir, "snapshot.db"), s.node.Read(t, snapshot), 0o600), os.MkdirAll(filepath.Join(dir, "pki/etcd"), 0o700))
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

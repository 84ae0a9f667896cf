//go:build e2e

package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// All machines are replaced. Only a snapshot and the CA files are left. The first machine loses its power
// during the rebuild, is rolled back, and then rebuilds the cluster. The other machines join it.
func TestRebuild(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3})
	s.save(t)
	s.node.Shell(t, "cp -a /etc/kubernetes/pki /root/")
	for _, n := range s.Nodes() {
		n.InstallAnew(t)
	}
	rebuild := []string{"rebuild", snapshot, "--pki", "/root/pki", "--name", "cp1", "--address", s.node.Address(t), "--assert-destroyed", "cp1,cp2,cp3", "--yes", strings.TrimSpace(anyMachine)}

	s.node.Write(t, "/etc/kubernetes/manifests/vip.yaml", []byte(`apiVersion: v1
kind: Pod
metadata: {name: vip, namespace: kube-system}
spec: {hostNetwork: true, containers: [{name: vip, image: "`+s.node.Image(t, "pause")+`"}]}
`), 0o600)
	s.node.PowerOffAt(t, "done:start/manifests", node(rebuild...)...)
	s.node.PowerOn(t)
	requireCode(t, done, s.run(t, "rollback"))
	if left := strings.Fields(s.node.Shell(t, "cd /etc/kubernetes; find manifests pki /var/lib/etcd -type f 2>/dev/null || true")); !slices.Equal(left, []string{"manifests/vip.yaml"}) {
		t.Errorf("these files are left after the rollback: %q", left)
	}
	requireNoKeys(t, s.node)

	s.node.PowerOffAt(t, "done:stage/authority", node(rebuild...)...)
	s.node.PowerOn(t)
	r := s.run(t, "resume", "-o", "json")
	requireCode(t, done, r)
	var made struct{ JoinCommand string }
	kit.Must(t, json.Unmarshal([]byte(r.Stdout), &made))
	requireJSON(t, "NodeRebuild", r)
	for _, n := range s.Nodes()[1:] {
		n.Shell(t, made.JoinCommand+anyMachine)
	}
	s.kubectl(t, "taint", "nodes", "cp2", "cp3", "node-role.kubernetes.io/control-plane-") // they have joined by hand
	s.requireUntainted(t)
	s.wait(t, 2*time.Minute)
	s.requireRestored(t)
	s.requireOneCluster(t)
	requireNoKeys(t, s.node)
}

// requireUntainted checks that the control-plane nodes accept ordinary pods, as they did before the rebuild.
func (s *scene) requireUntainted(t *testing.T) {
	t.Helper()
	if taints := s.kubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].spec.taints[*].key}"); strings.Contains(taints, "control-plane") {
		t.Errorf("the nodes have the taints %s", taints)
	}
}

// requireNoKeys checks that the directories of finished runs contain no private keys.
func requireNoKeys(t *testing.T, n *lab.Node) {
	t.Helper()
	if left := n.Shell(t, "grep -rl 'PRIVATE KEY' /var/lib/etcd-restore/*Z-* || true"); left != "" {
		t.Errorf("keys are left on %s:\n%s", n.Name, left)
	}
}

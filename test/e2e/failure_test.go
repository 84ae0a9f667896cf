//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const corrupt = 5 // exit code for a damaged or incomplete snapshot

// A refused restore leaves the cluster unchanged, and does not prevent the next one.
func (s *scene) testRefusals(t *testing.T) {
	s.save(t)
	t.Run("torn", func(t *testing.T) {
		s.node.Shell(t, `head -c -4096 "$1" >"$1".torn`, snapshot)
		requireCode(t, corrupt, s.run(t, "restore", snapshot+".torn", "--yes"))
	})
	t.Run("not a snapshot", func(t *testing.T) {
		requireCode(t, corrupt, s.run(t, "restore", "/etc/hostname", "--yes"))
		r := s.run(t, "restore", "/opt/kubeadm.yaml", "--yes") // it could be a plan, but it is not
		requireCode(t, usage, r)
		if !strings.Contains(r.Stderr, "InitConfiguration") {
			t.Errorf("the error does not contain the kind of the file:\n%s", r.Stderr)
		}
	})
	t.Run("of another cluster", func(t *testing.T) {
		s.node.Write(t, "/root/other.db", otherCluster(t), 0o600)
		r := s.run(t, "restore", "/root/other.db", "--yes")
		requireCode(t, refused, r)
		if !strings.Contains(r.Stderr, "SnapshotOrigin") {
			t.Errorf("the restore was refused for another reason:\n%s", r.Stderr)
		}
	})
	s.node.Kubelet(t, "stop")
	t.Run("the kubelet is stopped", func(t *testing.T) { requireCode(t, refused, s.run(t, restore()...)) })
	// The kubelet stays stopped. Otherwise it would restart etcd when it sees the copy, and need two minutes for that.
	step(t, "a copy of the manifest would start a second etcd", func(t *testing.T) {
		s.node.Stray(t, "etcd.yaml.backup")
		r := s.run(t, restore()...)
		requireCode(t, refused, r)
		requireText(t, r.Stderr, "ManifestFolder: ", "etcd.yaml.backup does not belong there")
		s.node.Must(t, "mv", lab.ManifestDir+"/etcd.yaml.backup", "/root/")
	})
	s.node.Kubelet(t, "start")
	s.requireOld(t)
	requireCode(t, done, s.run(t, restore()...))
	s.requireRestored(t)
}

// otherCluster returns a snapshot of another Kubernetes cluster.
func otherCluster(t *testing.T) []byte {
	t.Helper()
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 1})
	c.Start(t)
	_, err := etcdtest.LoadKubernetes(t.Context(), c.Client(t), etcdtest.KubernetesOptions{})
	kit.Must(t, err)
	file := filepath.Join(t.TempDir(), "other.db")
	save := exec.CommandContext(t.Context(), etcdtest.Binary(t, etcdtest.V37, "etcdctl"), "--endpoints", c.Endpoints()[0], "snapshot", "save", file)
	if out, err := save.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	content, err := os.ReadFile(file)
	kit.Must(t, err)
	return content
}

// If etcd cannot start with the new manifest, the run is rolled back. With --no-rollback, it waits for the user.
func (s *scene) testBrokenImage(t *testing.T) {
	s.save(t)
	fail := func(t *testing.T, flags ...string) lab.Result {
		return s.node.RunHeld(t, "intent:start/etcd", func() { s.breakEdited(t) }, node(restore(flags...)...)...)
	}
	step(t, "rolled back", func(t *testing.T) {
		requireCode(t, rolledBack, fail(t))
		s.requireOld(t)
		s.requireFinished(t, "rolled back")
	})
	step(t, "without a rollback", func(t *testing.T) {
		requireCode(t, stuck, fail(t, "--no-rollback"))
		requireCode(t, refused, s.run(t, restore()...)) // another run is not finished
		requireCode(t, done, s.run(t, "rollback"))
		s.requireOld(t)
	})
}

// breakEdited changes the image in all edited manifests of etcd, wherever the plugin stores them.
func (s *scene) breakEdited(t *testing.T) {
	t.Helper()
	broken := 0
	found := s.node.Shell(t, `find /etc/kubernetes /var/lib/etcd-restore -name etcd.yaml -type f`)
	for _, file := range strings.Fields(found) {
		text := string(s.node.Read(t, file))
		if text == s.manifests["etcd.yaml"] || filepath.Base(filepath.Dir(file)) == "kept" {
			continue
		}
		s.node.Write(t, file, []byte(lab.BreakImage(text)), 0o600)
		broken++
	}
	if broken == 0 {
		t.Fatalf("no edited manifest among %s", found)
	}
}

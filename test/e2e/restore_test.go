//go:build e2e

package e2e

import (
	"context"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/schematest"
)

// After a restore, the cluster has the objects from the time of the snapshot and no later ones, the
// controllers work, an informer that kept running has the same objects, and kubeadm's configuration
// contains the new data directory.
func TestRestore(t *testing.T) {
	s := setUp(t, lab.Options{})
	s.save(t)
	began := time.Now()
	requireCode(t, done, s.run(t, restore()...))
	s.requireRestored(t)
	t.Logf("the API server was not ready for %.1f s", s.ready.Downtime(began).Seconds())
	dir := s.requireMoved(t)
	s.requireKubeadm(t, dir)
	requireJSON(t, "NodeStatus", s.run(t, "status", "-o", "json"))
	requireJSON(t, "NodeRunList", s.run(t, "runs", "-o", "json"))

	t.Run("twice", func(t *testing.T) {
		s.save(t)
		requireCode(t, done, s.run(t, restore()...))
		s.requireRestored(t)
		if again := s.requireMoved(t); again == dir {
			t.Errorf("the data directory has not changed: %s", dir)
		}
		if n := len(s.node.Runs(t)); n != 2 {
			t.Errorf("there are %d runs, want 2", n)
		}
	})
	t.Run("back to the old data", func(t *testing.T) {
		// After the commit point, returning to the old data requires another restore.
		runs := s.node.Runs(t)
		last := runs[len(runs)-1]
		next := func(r lab.Result, command string) string {
			t.Helper()
			command = "kubectl etcd-restore node " + command
			if r.Code == done || !strings.Contains(r.Stderr, command) {
				t.Fatalf("the command ended with %d and does not suggest %s:\n%s", r.Code, command, r.Stderr)
			}
			return command
		}
		if output := s.node.Shell(t, next(s.run(t, "resume", last), "runs "+last)); !strings.Contains(output, "complete") {
			t.Errorf("the output does not show the run:\n%s", output)
		}
		next(s.run(t, "rollback"), "rollback "+last+" --to-old-data")
		r := s.run(t, "rollback", last)
		requireCode(t, refused, r)
		back := next(r, "rollback "+last+" --to-old-data")
		s.requireRestored(t)
		// The file of a backup job keeps the path, and survives prune.
		data := hostPath(t, s.node.Manifests(t)["etcd.yaml"])
		s.node.Shell(t, `mkdir "$1"/backups && touch "$1"/backups/nightly.db`, data)
		s.node.Shell(t, back+" --yes")
		requireEqual(t, "the data directory", data, hostPath(t, s.node.Manifests(t)["etcd.yaml"]))
		requireCode(t, done, s.run(t, "prune", s.node.Runs(t)[len(runs)], "--yes"))
		s.node.Must(t, "test", "-f", data+"/backups/nightly.db")
		s.wait(t, 2*time.Minute)
		s.eventually(t, func(ctx context.Context) error { return s.informer.Check(ctx, after()) })
		s.requireAlive(t)
	})
	t.Run("last night", s.testLastNight)
	t.Run("damaged database", s.recoverDamagedDatabase)
	t.Run("behind a bastion", s.restoreBehindBastion)
}

// requireMoved checks that etcd uses another data directory than before, that the old data has made way for a
// barrier, and that the manifests are otherwise unchanged. It returns the new directory.
func (s *scene) requireMoved(t *testing.T) string {
	t.Helper()
	now := s.node.Manifests(t)
	old, dir := hostPath(t, s.manifests["etcd.yaml"]), hostPath(t, now["etcd.yaml"])
	if old == dir {
		t.Fatalf("etcd still uses %s", dir)
	}
	want := map[string]string{}
	for name, text := range s.manifests {
		want[name] = text
	}
	want["etcd.yaml"] = strings.Replace(want["etcd.yaml"], "path: "+old, "path: "+dir, 1)
	requireEqual(t, "the manifests but for the directory", want, now)
	s.node.Must(t, "test", "-f", path.Join(old, "member"))
	s.node.Shell(t, "find "+old+"* -path '"+old+"[-/]old-*/member/snap/db' | grep .")
	return dir
}

// hostPath returns the directory of the volume etcd-data in a manifest.
func hostPath(t *testing.T, manifest string) string {
	t.Helper()
	lines := strings.Split(strings.ReplaceAll(manifest, "\r", ""), "\n")
	for i, line := range lines {
		if strings.TrimSpace(line) == "name: etcd-data" && i > 1 && strings.HasPrefix(strings.TrimSpace(lines[i-2]), "path: ") {
			return strings.TrimPrefix(strings.TrimSpace(lines[i-2]), "path: ")
		}
	}
	t.Fatalf("no volume etcd-data:\n%s", manifest)
	return ""
}

// requireKubeadm checks that the manifest that kubeadm generates for etcd contains the current data
// directory. An upgrade uses that manifest.
func (s *scene) requireKubeadm(t *testing.T, dir string) {
	t.Helper()
	s.node.Write(t, "/root/kubeadm.yaml", []byte(s.kubeadmConfig(t)), 0o600)
	output := s.node.Must(t, "kubeadm", "init", "phase", "etcd", "local", "--config", "/root/kubeadm.yaml", "--dry-run")
	if !strings.Contains(output, "path: "+dir+"\n") || !strings.Contains(output, "--data-dir="+dir+"\n") {
		t.Errorf("kubeadm would not use %s:\n%s", dir, output)
	}
	// A dry run does not print the manifest, only the configuration from which kubeadm generates it.
	upgrade := s.node.Must(t, "kubeadm", "upgrade", "node", "--dry-run", "--ignore-preflight-errors=all")
	if !strings.Contains(upgrade, " dataDir: "+dir+"\n") {
		t.Errorf("an upgrade would not use %s:\n%s", dir, upgrade)
	}
}

// kubeadmConfig returns kubeadm's configuration from the cluster, with the part for this node from the
// lab's file.
func (s *scene) kubeadmConfig(t *testing.T) string {
	t.Helper()
	nodes, _, _ := strings.Cut(string(s.node.Read(t, "/opt/kubeadm.yaml")), "\n---\n")
	return nodes + "\n---\n" + s.configuration(t, "kubeadm-config", "ClusterConfiguration")
}

// configuration returns one of kubeadm's configurations from a ConfigMap.
func (s *scene) configuration(t *testing.T, name, key string) string {
	t.Helper()
	return s.node.Must(t, "kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "-n", "kube-system", "get", "configmap", name, "-o", "jsonpath={.data."+key+"}")
}

// requireJSON checks that the command has succeeded and that its output matches the schema.
func requireJSON(t *testing.T, kind string, r lab.Result) {
	t.Helper()
	requireCode(t, done, r)
	schematest.Require(t, kind, r.Stdout)
}

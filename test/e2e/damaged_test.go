//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestDamagedDatabase cuts the power of the only node, and damages its database. There is no backup.
func TestDamagedDatabase(t *testing.T) {
	r := newOldCluster(t, lab.Options{Systemd: true})
	step(t, "complete", r.testCompleteRepair)
	step(t, "snapshot and log", r.testSnapshotAndLog)
	step(t, "partial", r.testPartialRepair)
}

// TestDamagedInUnits is like TestDamagedDatabase, but systemd runs etcd on three nodes.
func TestDamagedInUnits(t *testing.T) {
	r := newOldCluster(t, lab.Options{Nodes: 3, Units: true})
	hosts := r.Nodes()
	r.PowerOff(t, hosts[2]) // its intact database lacks the next write
	r.eventually(t, func(ctx context.Context) error { return r.objects.Set(ctx, "kept", lastValue) })
	r.damage(t, func(db []byte) { clear(db) }, hosts[:2]...)
	r.PowerOn(t, hosts[2])
	r.follow(t, 3)
	r.requireValue(t, lastValue)
}

const lastValue = "the-last-acknowledged-value"

func newOldCluster(t *testing.T, o lab.Options) *reader {
	t.Helper()
	s := setUp(t, o)
	r := &reader{scene: s, work: s.Workstation(t, programs())}
	r.sshFlags = " " + strings.Join(r.work.SSH(), " ")
	s.Age(t)
	return r
}

// changeDatabases changes the databases of etcd in the directories that match a pattern.
func changeDatabases(t *testing.T, pattern string, change func(db []byte)) {
	t.Helper()
	paths, err := filepath.Glob(pattern + "/member/snap/db")
	kit.Must(t, err)
	requireEqual(t, "a database in "+pattern, true, len(paths) > 0)
	for _, path := range paths {
		db, err := os.ReadFile(path)
		change(db)
		kit.Must(t, err, os.WriteFile(path, db, 0o600))
	}
}

// wipe returns a damage that zeroes all pages with a text, also free ones.
func wipe(text string) func([]byte) {
	return func(db []byte) {
		for page := range slices.Chunk(db, os.Getpagesize()) {
			if bytes.Contains(page, []byte(text)) {
				clear(page)
			}
		}
	}
}

// damage changes the databases of nodes during a power cut, and waits until status has noticed it.
func (r *reader) damage(t *testing.T, change func(db []byte), nodes ...*lab.Node) {
	t.Helper()
	r.PowerOff(t, nodes...)
	for _, n := range nodes {
		changeDatabases(t, n.Disk(r.DataDir())+"*", change)
	}
	r.PowerOn(t, nodes...)
	awaitStatus(t, r.work, r.work.SSH(), "damaged")
}

func (r *reader) requireValue(t *testing.T, value string) {
	t.Helper()
	r.eventually(t, func(ctx context.Context) error { return r.informer.Check(ctx, map[string]string{"kept": value}) })
	requireText(t, r.work.Shell(t, "kubectl -n shop get configmap kept -o yaml").Stdout, value)
	r.requireAlive(t)
}

// recoverDamagedDatabase repairs the only member with one command. Its WAL begins at a restore, so the older keys have to come
// from the damaged database.
func (s *scene) recoverDamagedDatabase(t *testing.T) {
	r := &reader{scene: s, work: s.Workstation(t, programs())}
	dir := hostPath(t, s.node.Manifests(t)["etcd.yaml"])
	kit.Must(t, s.objects.Set(t.Context(), "kept", lastValue))
	s.node.StopControlPlane(t)
	changeDatabases(t, s.node.Disk(dir), func(db []byte) { clear(db[:2*os.Getpagesize()]) }) // both meta pages
	s.node.StartControlPlane(t)
	awaitStatus(t, r.work, r.work.SSH(), "damaged")
	requireRecovered(t, r.work.Run(t, append([]string{plugin, "recover", "--yes", "--accept", "repair"}, r.work.SSH()...)...))
	requireText(t, r.work.Shell(t, "kubectl -n shop get configmap kept -o yaml").Stdout, lastValue)
	s.requireAlive(t)
}

func (r *reader) testCompleteRepair(t *testing.T) {
	for range 10 { // so that the damaged page has no compacted record
		kit.Must(t, r.objects.Clear(t.Context(), "kept"), r.objects.Set(t.Context(), "kept", strings.Repeat("x", 2000)))
	}
	kit.Must(t, r.objects.Set(t.Context(), "kept", lastValue))
	r.node.Must(t, lab.Etcdctl("snapshot", "save", "/tmp/unused.db")...) // etcd commits for it
	r.damage(t, wipe(lastValue), r.node)
	awaitStatus(t, r.work, append(r.work.SSH(), "-o", "json"), "can overwrite data that a repair needs")
	r.node.Must(t, "systemctl", "stop", "kubelet") // recover starts it again
	r.follow(t, 1)
	r.requireValue(t, lastValue)
}

func (r *reader) testSnapshotAndLog(t *testing.T) {
	r.enter(t, "kubectl etcd-restore save night.db"+r.sshFlags)
	kit.Must(t, r.objects.Set(t.Context(), "kept", "after-the-snapshot"))
	r.damage(t, func(db []byte) { clear(db) }, r.node)
	requireText(t, r.work.Shell(t, "kubectl etcd-restore status night.db -o json"+r.sshFlags).Stdout, "replays it on night.db", "restore recover night.db")

	// The section "After a power failure" stops the kubelet, and the restore starts it.
	names := []string{"NODES='" + r.sshFlags + "'", "SNAPSHOT=by-runbook.db", "OPTIONS='--base night.db'", "EXCLUDE=", "DESTROYED="}
	r.node.Must(t, "systemctl", "stop", "kubelet")
	output := pasteSteps(t, shellOf(r.work), quorumLost, 1, 99, names...)

	requireText(t, output, "yes: it has every write in the WAL")
	r.requireValue(t, "after-the-snapshot")
}

// testPartialRepair loses an owner, and garbles another object. Both are older than the log.
func (r *reader) testPartialRepair(t *testing.T) {
	const owner, garbled = "/registry/secrets/default/owner", "/registry/secrets/default/garbled"
	r.work.Shell(t, `for name in a b c owner d e f garbled g h i; do
			kubectl create secret generic $name --from-literal key="$(printf '%1500s' x)"
		done
		kubectl patch secret a -p '{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Secret","name":"owner","uid":"'"$(
			kubectl get secret owner -o jsonpath={.metadata.uid})"'"}]}}'`)
	r.Age(t)
	r.damage(t, func(db []byte) {
		wipe(owner)(db)
		for _, rest := range bytes.SplitAfter(db, []byte(garbled))[1:] {
			clear(rest[60:][:512])
		}
	}, r.node)
	r.node.Must(t, "systemctl", "stop", "kubelet")
	screen := r.node.Must(t, plugin, "recover", "--local", "--dry-run")
	t.Log(screen)
	requireText(t, screen, "data that cannot be repaired", "the owner Secret owner is missing")
	refused := r.work.Run(t, "bash", "-c", "kubectl etcd-restore save partial.db"+r.sshFlags)
	requireEqual(t, "the exit code without consent", 5, refused.Code)
	requireText(t, refused.Stderr, garbled)
	r.enter(t, pasted(t, refused.Stderr, "save partial.db --allow-data-loss"))
	awaitStatus(t, r.work, append(r.work.SSH(), "partial.db"), "PARTIAL")
	plan := r.work.Shell(t, "kubectl etcd-restore plan partial.db"+r.sshFlags).Stdout
	t.Log(refused.Stderr, plan)
	requireText(t, plan, "PARTIAL", "the owner Secret owner is missing", "secrets default/a")
	r.enter(t, pasted(t, plan, " restore ")+" --yes")
	r.follow(t, 1)
	r.work.Shell(t, `kubectl get --all-namespaces "$(kubectl api-resources --verbs list -o name | paste -sd,)"
		kubectl get secret i && kubectl wait --for delete secret/a --timeout 2m`)
}

// All members lose their meta pages. Their logs begin at a restore, so a salvage needs a database.
func (s *setScene) testDamagedDatabases(t *testing.T) {
	saved := s.save(t)
	s.must(t, "restore", setSnapshot, "--yes")
	s.requireRestored(t, saved)
	all := []int{0, 1, 2}
	s.Crash(t, all, func(volume string) { kit.Must(t, etcdset.LoseMetaPages(volume)) })
	s.AwaitCrashes(t, all...)
	advice := s.must(t, "status").Stdout
	stop := "scale statefulset " + etcdset.Name + " --replicas 0"
	requireText(t, advice, stop)
	s.kubectl(t, stop)
	s.paste(t, advice, " recover ", " --yes --accept repair")
	s.requireRestored(t, s.latest)
	s.requireAfterwards(t)
}

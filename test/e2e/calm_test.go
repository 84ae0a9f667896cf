//go:build e2e

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestNoWarnings walks the ordinary paths on clusters that were restored before. None may print a warning or a note.
func TestNoWarnings(t *testing.T) {
	t.Parallel()
	t.Run("one node", walkOneNode)
	t.Run("three nodes", walkThreeNodes)
}

// walker is a user who expects no warning.
type walker struct {
	*reader
	ssh string // flags
}

func newWalker(t *testing.T, o lab.Options) walker {
	t.Helper()
	s := setUp(t, o)
	r := &reader{scene: s, work: s.Workstation(t, programs())}
	return walker{r, " " + strings.Join(r.work.SSH(), " ")}
}

var warningLabel = regexp.MustCompile(`(?im)^.*\b(warning|note):.*$`)

// calmly runs a command line, which has to succeed without a warning. It returns the output, with single spaces between its words.
func (w walker) calmly(t *testing.T, line string) string {
	t.Helper()
	result := w.work.Run(t, "bash", "-c", line)
	text := result.Stderr + result.Stdout
	t.Logf("$ %s\n%s", line, text)
	requireCode(t, done, result)
	for _, warning := range warningLabel.FindAllString(text, -1) {
		t.Errorf("%s warns: %s", line, warning)
	}
	return unwrapped(text)
}

// plugin is calmly for a command of the plugin.
func (w walker) plugin(t *testing.T, args string) string {
	t.Helper()
	return w.calmly(t, "kubectl etcd-restore "+args)
}

// set changes the ConfigMap kept.
func (w walker) set(t *testing.T, value string) {
	t.Helper()
	kit.Must(t, w.objects.Set(t.Context(), "kept", value))
}

func (w walker) requireKept(t *testing.T, value string) {
	t.Helper()
	requireText(t, w.work.Shell(t, "kubectl -n shop get configmap kept -o yaml").Stdout, value)
}

// soon returns a point in time that follows all earlier snapshots, as the suffix of an archive.
func soon() string {
	return "@" + time.Now().Add(2*time.Second).UTC().Format(time.RFC3339)
}

func walkOneNode(t *testing.T) {
	w := newWalker(t, lab.Options{})
	nightly, err := os.MkdirTemp(w.Dir(), "backups")
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, os.RemoveAll(nightly)) })

	w.set(t, "first-night")
	w.pasteNightly(t, nightly)
	firstNight := soon()
	key := w.node.Must(t, "cat", "/etc/etcd-backup/archive-read.key")
	kit.Must(t, os.WriteFile(w.work.Path("archive-read.key"), []byte(key), 0o600))
	w.plugin(t, "save past.db"+w.ssh)
	w.plugin(t, "restore past.db --yes"+w.ssh)

	w.set(t, "second-night")
	w.runNightly(t)
	secondNight := soon()

	step(t, "restore", func(t *testing.T) {
		w.plugin(t, "save snapshot.db")
		kit.Must(t, w.objects.Set(t.Context(), "later", "new"))
		requireText(t, w.plugin(t, "restore snapshot.db --yes"), "Cluster: context ", "API server https://", "configmaps/shop/later")
	})
	step(t, "rollback", func(t *testing.T) {
		w.plugin(t, "rollback --to-old-data --yes")
		w.work.Shell(t, "kubectl -n shop get configmap later")
	})
	step(t, "second restore", func(t *testing.T) {
		requireText(t, w.plugin(t, "restore snapshot.db --yes"+w.ssh), "over ssh: ")
		requireText(t, w.plugin(t, "plan past.db"+w.ssh), "which the snapshot does not list")
		requireText(t, w.plugin(t, "report --no-check"+w.ssh), "which the snapshot does not list")
	})
	step(t, "copy", func(t *testing.T) {
		w.set(t, "third-night")
		w.runNightly(t)
		w.calmly(t, snapshotx+" archive copy "+nightly+" backup")
	})
	step(t, "nightly snapshots", func(t *testing.T) {
		w.plugin(t, "restore backup"+secondNight+" --yes"+w.ssh)
		w.requireKept(t, "second-night")
		w.plugin(t, "restore backup"+firstNight+" --yes"+w.ssh)
		w.requireKept(t, "first-night")
	})
	step(t, "repair", func(t *testing.T) {
		dir := hostPath(t, w.node.Manifests(t)["etcd.yaml"])
		w.set(t, "in-no-backup")
		w.node.StopControlPlane(t)
		changeDatabases(t, w.node.Disk(dir), func(db []byte) { clear(db[:2*os.Getpagesize()]) }) // both meta pages
		w.node.StartControlPlane(t)
		awaitStatus(t, w.work, w.work.SSH(), "damaged")
		requireText(t, w.plugin(t, "recover --dry-run -o json"+w.ssh), "no magic number")
		requireText(t, w.plugin(t, "recover --yes --accept repair"+w.ssh), "may fail without readable data on cp1")
		w.requireKept(t, "in-no-backup")
	})
	step(t, "prune", func(t *testing.T) {
		w.runNightly(t)
		w.calmly(t, snapshotx+" archive copy "+nightly+" backup")
		w.calmly(t, snapshotx+" archive prune backup --keep 14d --yes")
		w.plugin(t, "prune"+w.ssh)
		w.plugin(t, "prune --yes"+w.ssh)
	})
}

func walkThreeNodes(t *testing.T) {
	w := newWalker(t, lab.Options{Nodes: 3})
	w.set(t, "saved")
	w.plugin(t, "save past.db"+w.ssh)
	w.plugin(t, "restore past.db --yes"+w.ssh)

	step(t, "rejoin", func(t *testing.T) {
		w.plugin(t, "save before-rejoin.db"+w.ssh)
		w.Node(3).SpoilData(t)
		w.plugin(t, "rejoin cp3 --yes"+w.ssh)
	})
	step(t, "restore after a rejoin", func(t *testing.T) {
		w.set(t, "written-later")
		w.plugin(t, "restore before-rejoin.db --yes"+w.ssh)
		w.requireKept(t, "saved")
	})
	step(t, "lost quorum", func(t *testing.T) {
		w.set(t, "before-the-outage")
		w.node.Must(t, lab.Etcdctl("get", "any")...) // the first member has applied that write
		w.Node(2).SpoilData(t)
		w.Node(3).SpoilData(t)
		awaitStatus(t, w.work, w.work.SSH(), "quorum lost")
		w.plugin(t, "recover --yes --accept unproven"+w.ssh)
		w.requireKept(t, "before-the-outage")
	})
}

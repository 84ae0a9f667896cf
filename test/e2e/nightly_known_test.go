//go:build e2e

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestNightlyBackupIsKnown uses the backup of the cron job without a copy. Only the node has the directory, and only
// the workstation has the key. The restore leaves an older directory, which recover must not prefer.
func TestNightlyBackupIsKnown(t *testing.T) {
	const (
		dir    = "/var/lib/backups/etcd"
		plugin = "kubectl etcd-restore "
	)
	s := setUp(t, lab.Options{Nodes: 1})
	r := &reader{scene: s, work: s.Workstation(t, programs())}
	ssh := " " + strings.Join(r.work.SSH(), " ")
	output := func(command string) string {
		text := r.work.Shell(t, plugin+command+" 2>&1 || echo exit $?").Stdout
		t.Log(text)
		return unwrapped(text)
	}

	kit.Must(t, s.objects.Set(t.Context(), "kept", "last-night"))
	s.pasteNightly(t, dir)
	key := s.node.Shell(t, "cd /etc/etcd-backup; cat archive-read.key; rm archive-read.key")
	kit.Must(t, os.WriteFile(r.work.Path("away.key"), []byte(key), 0o600))

	requireText(t, output("status"), "cp1:"+dir)
	requireText(t, output("ready --archive-key away.key"), "has read and checked cp1:"+dir)
	list := output("archive status")
	requireText(t, list, "restore cp1:"+dir)
	locations := regexp.MustCompile(`cp1:`+dir+`@rev:\d+`).FindAllString(list, -1)
	requireEqual(t, "the list has a snapshot", true, len(locations) > 0)
	restore := "restore " + locations[len(locations)-1]

	kit.Must(t, s.objects.Set(t.Context(), "kept", "mistake"))
	t.Log(r.work.Shell(t, plugin+restore+" --archive-key away.key --yes 2>&1").Stdout)
	r.requireValue(t, "last-night")
	kit.Must(t, s.objects.Set(t.Context(), "kept", "next-night"))
	s.runNightly(t)

	s.node.SpoilData(t)
	refused := output("recover --yes --accept backup,repair,unproven" + ssh)
	requireText(t, refused, "archive-read.key is not in")
	requireText(t, refused, "exit 6")

	kit.Must(t, os.Rename(r.work.Path("away.key"), r.work.Path("archive-read.key")))
	requireRecovered(t, r.recover(t, plugin+"recover"+ssh))
	r.requireValue(t, "next-night")
}

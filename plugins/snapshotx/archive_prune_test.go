package snapshotx_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/schematest"
)

// TestThinOut prunes ten days by a policy, and then looks at the archive as its user does.
func TestThinOut(t *testing.T) {
	t.Parallel()
	c := archivetest.New(t, archive.Key{}, time.Now().Add(-10*24*time.Hour-time.Hour))
	for range 10 {
		c.Put("day", []byte(c.Now.String()))
		c.Base()
		for range 3 {
			c.Now = c.Now.Add(8 * time.Hour)
			c.Put("hour", []byte(c.Now.String()))
			c.Cut()
		}
		c.Compact()
	}
	require := func(code int, text string, args ...string) transcript {
		t.Helper()
		got := runWith(t.Context(), nil, args...)
		if got.code != code || !strings.Contains(got.out+got.err, text) {
			t.Errorf("%q: %+v, want code %d and %q", args, got, code, text)
		}
		return got
	}
	prune := []string{"archive", "prune", c.Dir, "--keep", "2d", "--keep-daily", "forever"}
	require(2, "could mean months or minutes: give 12mo", append(prune, "--keep-monthly", "12m")...)
	require(2, "--keep-weekly 1d keeps nothing", append(prune, "--keep-weekly", "1d")...)
	require(0, "Keeps every point in time since", "archive", "prune", c.Dir, "--keep", "90min")
	require(0, "Would delete the changes after 8 kept snapshots", prune...)
	schematest.Require(t, "snapshot-x-archive-prune", require(0, `"thinned"`, append(prune, "--yes", "-w", "json")...).out)
	require(0, "Nothing is outdated", prune...)

	if got := require(0, "only kept 8 snapshots", "status", c.Dir); strings.Contains(got.out, "GAP") || strings.Contains(got.out, "LOST") {
		t.Error(got.out)
	}
	schematest.Require(t, "snapshot-x-archive-status", require(0, `"kept"`, "status", c.Dir, "-w", "json").out)
	require(0, "OK, snapshots with their changes: 10", "verify", c.Dir)
	file := filepath.Join(t.TempDir(), "state.db")
	refused := require(1, "archive prune has deleted", "save", file, "--from", c.Dir+"@-132h")
	nearest := regexp.MustCompile(`\S+@rev:\d+`).FindAllString(refused.err, -1)
	if len(nearest) != 2 {
		t.Fatal(refused.err)
	}
	for _, url := range nearest {
		require(0, "", "save", file, "--from", url, "--force")
	}

	days, err := filepath.Glob(filepath.Join(c.Dir, "2*", "0*"))
	kit.Must(t, err, os.RemoveAll(days[3]))
	require(5, "although prune has kept", "verify", c.Dir)
	require(0, "DAMAGED", "status", c.Dir)
}

// TestPruneOfEndedArchive checks that all tiers count back from the end of an archive that is older than the policy, as
// it seems to be with a clock that is ahead.
func TestPruneOfEndedArchive(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]int{"--keep 3d": 3, "--keep 1h --keep-daily 3d": 3, "--keep 1h": 2} {
		dir, second := threeDays(t, archive.Key{}), t.TempDir()
		requireRun(t, 0, "", append([]string{"archive", "copy", dir, second}, strings.Fields(policy)...)...)
		requireRun(t, 0, "", append([]string{"archive", "prune", dir, "--yes"}, strings.Fields(policy)...)...)
		for _, pruned := range []string{dir, second} {
			if n := len(objectsIn(t, pruned, "*/*/snapshot")); n != want {
				t.Errorf("%s leaves %d snapshots in %s", policy, n, pruned)
			}
		}
	}
}

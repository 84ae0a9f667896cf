package snapshotx_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// refusedWith runs a command that must exit with 6, and returns the commands that it prints.
func refusedWith(t *testing.T, args ...string) (commands [][]string) {
	t.Helper()
	got := runWith(t.Context(), nil, args...)
	for _, printed := range regexp.MustCompile(`(?m)etcdctl-snapshot-x (.*)$`).FindAllStringSubmatch(got.err, -1) {
		commands = append(commands, strings.Fields(printed[1]))
	}
	if got.code != 6 || len(commands) == 0 {
		t.Fatalf("%s: %+v", args, got)
	}
	return commands
}

func requireSnapshots(t *testing.T, dir string, want int) {
	t.Helper()
	if n := len(objectsIn(t, dir, "*/*/snapshot")); n != want {
		t.Fatalf("%s has %d snapshots, want %d", dir, n, want)
	}
}

// addMonths adds snapshots that are 40 days apart.
func addMonths(c *archivetest.Cluster, n int) {
	for range n {
		c.Now = c.Now.AddDate(0, 0, 40)
		c.Put("key", []byte("value"))
		c.Put("other", []byte("value"))
		c.Base()
	}
}

// TestFirstPolicyOfCopy gives a policy to a copy that alone has the days that its source has pruned.
func TestFirstPolicyOfCopy(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"prune", "copy", "copy of an earlier release"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, to := archivetest.New(t, archive.Key{}, time.Now().AddDate(0, 0, -201)), t.TempDir()
			addMonths(c, 4)
			requireRun(t, 0, "", "archive", "copy", c.Dir, to)
			requireRun(t, 0, "", "archive", "prune", c.Dir, "--keep=14d", "--yes")
			requireRun(t, 0, "", "archive", "copy", c.Dir, to)
			requireSnapshots(t, to, 4) // the record of the source deletes nothing
			addMonths(c, 1)

			command, want := []string{"archive", "copy", c.Dir, to, "--keep=14d"}, 5 // it still copies
			switch name {
			case "prune":
				command, want = []string{"archive", "prune", to, "--keep=14d", "--yes"}, 4
			case "copy of an earlier release":
				kit.Must(t, os.RemoveAll(filepath.Join(to, "policies")))
			}
			refusedWith(t, command...)
			printed := refusedWith(t, command...) // the first refusal has not recorded the policy
			requireSnapshots(t, to, want)

			requireRun(t, 0, "", printed[len(printed)-1]...)
			requireSnapshots(t, to, 2)
			requireRun(t, 0, "", command...)
			requireRun(t, 0, "", "verify", to)
		})
	}
}

// TestRecordOfSource moves an archive twice, the first time without its key. The record of its policy protects the
// monthly snapshots at the last place.
func TestRecordOfSource(t *testing.T) {
	t.Parallel()
	key, err := archive.NewKey()
	file := filepath.Join(t.TempDir(), "key")
	kit.Must(t, err, os.WriteFile(file, []byte(key.WritingText()), 0o600))
	withKey := func(args ...string) []string { return append(args, "--archive-key", file) }

	c, disk, moved := archivetest.New(t, key, time.Now().AddDate(0, 0, -201)), t.TempDir(), t.TempDir()
	addMonths(c, 5)
	requireRun(t, 0, "", withKey("archive", "prune", c.Dir, "--keep=14d", "--keep-monthly=forever", "--yes")...)
	requireRun(t, 0, "", "archive", "copy", c.Dir, disk)
	requireRun(t, 0, "", withKey("archive", "copy", disk, moved)...)

	refusedWith(t, withKey("archive", "prune", moved, "--keep=1y", "--yes")...) // although it deletes nothing yet
	refusedWith(t, withKey("archive", "copy", disk, moved, "--keep=14d", "--keep-daily=90d", "--give-up=changes")...)
	printed := refusedWith(t, withKey("archive", "prune", moved, "--keep=14d", "--keep-daily=90d", "--yes")...)
	requireRun(t, 0, "", printed[0]...)
	requireSnapshots(t, moved, 5)
	requireRun(t, 0, "", printed[1]...)
	requireSnapshots(t, moved, 3)
}

// TestHarmlessFirstPolicy checks the first policies that need no consent: that of a new copy, and one that deletes nothing.
func TestHarmlessFirstPolicy(t *testing.T) {
	t.Parallel()
	dir, young := threeDays(t, archive.Key{}), t.TempDir()
	requireRun(t, 0, "", "archive", "copy", dir, young)
	requireRun(t, 0, "", "archive", "copy", dir, young, "--keep=30d")
	requireSnapshots(t, young, 3)

	requireRun(t, 0, "", "archive", "prune", dir, "--keep=30d", "--keep-monthly=forever", "--yes")
	fresh := t.TempDir()
	requireRun(t, 0, "", "archive", "copy", dir, fresh, "--keep=1h")
	requireSnapshots(t, fresh, 2)
}

// TestRefusedJobStillCopies runs a CronJob whose policy is too short, and one that a restore has brought back.
//
// Not parallel: it changes the environment.
func TestRefusedJobStillCopies(t *testing.T) {
	c, to := archivetest.New(t, archive.Key{}, time.Now().AddDate(0, 0, -201)), t.TempDir()
	addMonths(c, 2)
	command := []string{"archive", "copy", c.Dir, to}
	requireRun(t, 0, "", slices.Concat(command, []string{"--keep=1y"})...)

	for i, job := range []archive.JobID{"new", archive.InheritedJob} {
		t.Setenv(archive.JobVariable, string(job))
		addMonths(c, 1)
		requireRun(t, 6, []string{"--copy-give-up changes", "superseded"}[i], slices.Concat(command, []string{"--keep=1d"})...)
		requireSnapshots(t, to, 3+i)
	}
}

package snapshotx_test

import (
	"net/http"
	"net/http/httptest"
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
	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

// threeDays returns an archive with snapshots that are 10, 9 and 8 days old.
func threeDays(t *testing.T, key archive.Key) string {
	t.Helper()
	c := archivetest.New(t, key, time.Now().AddDate(0, 0, -10))
	for range 3 {
		c.Put("key", []byte("value"))
		c.Put("other", []byte("value"))
		c.Base()
		c.Now = c.Now.AddDate(0, 0, 1)
	}
	return c.Dir
}

func objectsIn(t *testing.T, dir, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	kit.Must(t, err)
	return files
}

// TestPolicyHistory changes the policy of an archive and of a copy, by hand and with jobs.
//
// Not parallel: it changes the environment.
func TestPolicyHistory(t *testing.T) {
	dir, second := threeDays(t, archive.Key{}), t.TempDir()
	for target, command := range map[string][]string{dir: {"archive", "prune", dir, "--yes"}, second: {"archive", "copy", dir, second}} {
		for i, step := range []struct {
			job, keep     string
			code, records int
			says          string // "": no warning
			damage        bool   // of the last record, before the run
		}{
			{keep: "21d --keep-monthly forever", records: 1},
			{keep: "3w --keep-monthly Forever", records: 1},
			{keep: "20d", code: 6, records: 1, says: "for 20 days; the current one keeps every point in time for 21 days, monthly snapshots forever"},
			{keep: "20d --give-up monthly", code: 6, records: 1, says: "--give-up changes,monthly"},
			{job: "new", keep: "20d", code: 6, records: 1, says: "keeps less"},
			{keep: "20d --give-up changes,monthly", records: 2},
			{job: "a", keep: "20d", records: 3},
			{job: "a", keep: "20d", records: 3},
			{job: "b", keep: "30d", records: 4},
			{job: "a", keep: "20d", code: 6, records: 4, says: "now keeps every point in time for 30 days"},
			{job: "inherited", keep: "1d", code: 6, records: 4, says: "superseded"},
			{job: "c", keep: "20d --give-up changes", records: 5},
			{job: "b", keep: "30d", code: 6, records: 5, says: "superseded"},
			{keep: "15d --give-up changes", records: 6},
			{job: "c", keep: "20d", records: 7},
			{keep: "40d", records: 8},
			{job: "c", keep: "20d --give-up changes", code: 6, records: 8, says: "superseded"},
			{job: "c", keep: "20d", code: 6, records: 8, says: "is damaged", damage: true},
			{keep: "50d", code: 6, records: 8, says: "--give-up unknown"},
			{keep: "20d --give-up changes,unknown", records: 9},
			{job: "c", keep: "20d", records: 9},
		} {
			if all := objectsIn(t, target, "policies/*"); step.damage { // an authentic record under another name
				kit.Must(t, os.Remove(all[len(all)-1]), os.Link(all[0], all[len(all)-1]))
			}
			t.Setenv(archive.JobVariable, step.job)
			got := runWith(t.Context(), nil, slices.Concat(command, strings.Fields("--keep "+step.keep))...)
			if got.code != step.code || !strings.Contains(got.err, step.says) || step.says == "" && strings.Contains(got.err, "warning") {
				t.Errorf("%s, step %d: %+v", command[1], i, got)
			}
			if records := objectsIn(t, target, "policies/*"); len(records) != step.records || len(objectsIn(t, target, "*/*/snapshot")) != 3 {
				t.Fatalf("%s, step %d: %d records: %+v", command[1], i, len(records), got)
			}
		}
	}
}

// TestPruneMistakes checks what prune prints, deletes and records after each mistake, in an archive with a policy.
func TestPruneMistakes(t *testing.T) {
	t.Parallel()
	newKey := func() (archive.Key, string) {
		key, err := archive.NewKey()
		file := filepath.Join(t.TempDir(), "key")
		kit.Must(t, err, os.WriteFile(file, []byte(key.WritingText()), 0o600))
		return key, file
	}
	key, right := newKey()
	_, wrong := newKey()
	prune := func(dir, key, flags string) transcript {
		return runWith(t.Context(), nil, append([]string{"archive", "prune", dir, "--yes", "--archive-key=" + key}, strings.Fields(flags)...)...)
	}
	original := threeDays(t, key)
	succeeded(t, prune(original, right, "--keep 30d"))
	for _, tc := range []struct {
		key, flags, says         string
		code, snapshots, records int
	}{
		{wrong, "--keep 1d", "is the wrong one", 2, 3, 1},
		{"", "--keep 1h", "keeps less", 6, 3, 1},
		{"", "--keep 1h --give-up changes", "warning: without a key", 0, 2, 1},
		{right, "--keep 1d --yes=false", "keeps less", 6, 3, 1},
		{right, "--keep 1h --give-up changes --yes=false", "", 0, 3, 1},
		{right, "--keep 1h --give-up all", "takes changes, daily", 2, 3, 1},
		{right, "--keep 0d", "nothing or unlimited", 2, 3, 1},
		{right, "--keep 30d --keep-weekly 0", "nothing or unlimited", 2, 3, 1},
		{right, "--keep 6m", "give 6mo for months, or 6min", 2, 3, 1},
		{right, "--keep 1.5m", "months or minutes", 2, 3, 1},
		{right, "--keep 1min --keep-daily 6M", "months or minutes", 2, 3, 1},
		{right, "--keep 30d --keep-monthly=", "--keep-monthly is empty", 2, 3, 1},
		{right, "--keep 1y --keep 30d", "has several values", 2, 3, 1},
		{right, "--keep 30d --keep-daily 1y --keep-weekly 8w", "has no effect", 0, 3, 2},
	} {
		dir := t.TempDir()
		kit.Must(t, os.CopyFS(dir, os.DirFS(original)))
		got := prune(dir, tc.key, tc.flags)
		snapshots, records := len(objectsIn(t, dir, "*/*/snapshot")), len(objectsIn(t, dir, "policies/*"))
		if got.code != tc.code || !strings.Contains(got.err, tc.says) || snapshots != tc.snapshots || records != tc.records {
			t.Errorf("%+v: %d snapshots, %d records: %+v", tc, snapshots, records, got)
		}
	}
}

// TestShorterPolicy runs both commands that a refusal prints, for an archive and for a copy.
func TestShorterPolicy(t *testing.T) {
	t.Parallel()
	dir, second := threeDays(t, archive.Key{}), t.TempDir()
	for _, command := range [][]string{{"archive", "copy", dir, second}, {"archive", "prune", "--yes", dir}} {
		snapshots := func() int { return len(objectsIn(t, command[3], "*/*/snapshot")) }
		requireRun(t, 0, "", append(command, "--keep=1h", "--keep-daily=forever")...)

		got := runWith(t.Context(), nil, append(command, "--keep=2h")...)
		printed := regexp.MustCompile(`(?m)etcdctl-snapshot-x (.*)$`).FindAllStringSubmatch(got.err, -1)
		if got.code != 6 || len(printed) != 2 || snapshots() != 3 {
			t.Fatalf("%+v", got)
		}
		for i, want := range []int{3, 2, 2} { // the consent also works after an interruption
			requireRun(t, 0, "", strings.Fields(printed[min(i, 1)][1])...)
			if snapshots() != want {
				t.Errorf("%s leaves %d snapshots", printed[min(i, 1)][1], snapshots())
			}
		}
	}
	requireRun(t, 0, "", "archive", "copy", dir, second)
	requireRun(t, 2, "--keep is empty", "archive", "copy", dir, second, "--keep=")
}

// TestPruneOfMovedArchive prunes a copy that an earlier release has made. It has the daily snapshots of its source, but
// not the record of its policy.
func TestPruneOfMovedArchive(t *testing.T) {
	t.Parallel()
	dir, moved := threeDays(t, archive.Key{}), t.TempDir()
	requireRun(t, 0, "", "archive", "prune", dir, "--keep=1h", "--keep-daily=forever", "--yes")
	requireRun(t, 0, "", "archive", "copy", dir, moved)
	kit.Must(t, os.RemoveAll(filepath.Join(moved, "policies")))
	requireRun(t, 6, "--give-up unknown", "archive", "prune", moved, "--keep=1h", "--yes")
	requireRun(t, 0, "Deleted 1 snapshot", "archive", "prune", moved, "--keep=1h", "--yes", "--give-up=unknown")
}

// TestPruneWithNeedlessKey prunes unencrypted archives on a machine that has the key of another archive. The URL may be
// wrong, so only the recorded policy works.
func TestPruneWithNeedlessKey(t *testing.T) {
	t.Parallel()
	dir := threeDays(t, archive.Key{})
	prune := []string{"archive", "prune", dir, "--yes", "--keep=30d"}
	requireRun(t, 2, "is not encrypted", append(prune, "--archive-key", archiveKey)...)
	requireRun(t, 0, "", prune...)
	requireRun(t, 0, "Nothing is outdated", append(prune, "--archive-key", archiveKey)...)
	requireRun(t, 2, "is not encrypted", "archive", "prune", dir, "--yes", "--keep=1h", "--give-up=changes", "--archive-key", archiveKey)
	requireRun(t, 0, "", "verify", dir)
}

// TestPruneWithoutPolicies prunes with credentials that may only write to pruned/. That is no reason for a warning,
// unless the archive keeps the record of an outdated policy.
//
// Not parallel: it changes the environment.
func TestPruneWithoutPolicies(t *testing.T) {
	const url = "s3://backups/prod"
	for _, tc := range []struct {
		job             archive.JobID
		recorded, warns bool
	}{{}, {job: archive.InheritedJob}, {job: "new", warns: true}, {recorded: true, warns: true}} {
		store, _, _ := uploadArchive(t, threeDays(t, archive.Key{}), s3test.Habits{})
		t.Setenv("ETCDCTL_ARCHIVE_KEY", "")
		t.Setenv(archive.JobVariable, string(tc.job))
		if tc.recorded {
			requireRun(t, 0, "", "archive", "prune", url, "--keep=1h", "--yes")
		}
		limited := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut && !strings.Contains(r.URL.Path, "/pruned/") {
				http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
				return
			}
			store.ServeHTTP(w, r)
		}))
		t.Cleanup(limited.Close)
		t.Setenv("AWS_ENDPOINT_URL_S3", limited.URL)
		got := runWith(t.Context(), nil, "archive", "prune", url, "--keep=204h", "--yes")
		if got.code != 0 || (got.err != "") != tc.warns || !strings.Contains(got.out+got.err, "policy was not recorded") {
			t.Errorf("%+v: %+v", tc, got)
		}
	}
}

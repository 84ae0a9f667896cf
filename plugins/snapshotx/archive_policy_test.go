package snapshotx_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/archive/jobid"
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
			{keep: "20d", records: 2, says: "Before: every point in time for 21 days, monthly snapshots forever. Now: every point in time for 20 days."},
			{job: "a", keep: "20d", records: 3},
			{job: "a", keep: "20d", records: 3},
			{job: "b", keep: "30d", records: 4},
			{job: "a", keep: "20d", code: 6, records: 4, says: "now keeps every point in time for 30 days"},
			{job: "inherited", keep: "1d", code: 6, records: 4, says: "superseded"},
			{job: "c", keep: "20d", records: 5, says: "--all --keep 30d"},
			{job: "b", keep: "30d", code: 6, records: 5, says: "superseded"},
			{keep: "15d", records: 6, says: "keeps less"},
			{job: "c", keep: "20d", records: 7},
			{keep: "40d", records: 8},
			{job: "c", keep: "20d", code: 6, records: 8, says: "superseded"},
			{job: "c", keep: "20d", code: 6, records: 8, says: "is damaged", damage: true},
			{keep: "20d", records: 9, says: "is damaged"},
			{job: "c", keep: "20d", records: 9},
		} {
			if all := objectsIn(t, target, "policies/*"); step.damage { // an authentic record under another name
				kit.Must(t, os.Remove(all[len(all)-1]), os.Link(all[0], all[len(all)-1]))
			}
			t.Setenv(jobid.Variable, step.job)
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
		{"", "--keep 1d", "warning: without a key", 0, 1, 1},
		{"", "--keep 1d", "keeps less", 0, 1, 1},
		{right, "--keep 1d --yes=false", "keeps less", 0, 3, 1},
		{right, "--keep 0d", "does not mean unlimited", 0, 1, 2},
		{right, "--keep 6m", "write 6min or 6mo", 0, 1, 2},
		{right, "--keep 1.5m", "minutes, not months", 0, 1, 2},
		{right, "--keep 30d --keep-monthly=", "--keep-monthly is empty", 0, 3, 1},
		{right, "--keep 1y --keep 30d", "was given 2 times", 0, 3, 1},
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

// TestPruneWithNeedlessKey prunes unencrypted archives on a machine that has the key of another archive. Only --keep
// works, and only if the archive has no kept snapshots.
func TestPruneWithNeedlessKey(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		before, flags   string
		code, snapshots int
	}{
		{"--keep 30d", "--keep 1d --yes", 0, 1},
		{"--keep 30d", "--keep 1d", 0, 3},
		{"--keep 30d", "--keep 1d --keep-daily 2d --yes", 2, 3},
		{"--keep 1d --keep-daily 30d", "--keep 1d --yes", 2, 3},
	} {
		dir := threeDays(t, archive.Key{})
		prune := []string{"archive", "prune", dir}
		requireRun(t, 0, "", slices.Concat(prune, strings.Fields(tc.before+" --yes"))...)
		requireRun(t, tc.code, "is not encrypted", slices.Concat(prune, strings.Fields(tc.flags), []string{"--archive-key", archiveKey})...)
		if n := len(objectsIn(t, dir, "*/*/snapshot")); n != tc.snapshots {
			t.Errorf("%+v: %d snapshots", tc, n)
		}
		requireRun(t, 0, "", "verify", dir)
		if got := runWith(t.Context(), nil, "archive", "prune", dir, "--keep=1y"); got.err != "" {
			t.Errorf("%+v: the next run without a key: %+v", tc, got)
		}
	}
}

// TestPruneWithoutPolicies prunes with credentials that may only write to pruned/. That is no reason for a warning,
// unless the archive keeps the record of an outdated policy.
//
// Not parallel: it changes the environment.
func TestPruneWithoutPolicies(t *testing.T) {
	const url = "s3://backups/prod"
	for _, tc := range []struct {
		job             jobid.ID
		recorded, warns bool
	}{{}, {job: jobid.Inherited}, {job: "new", warns: true}, {recorded: true, warns: true}} {
		store, _, _ := uploadArchive(t, threeDays(t, archive.Key{}), s3test.Habits{})
		t.Setenv("ETCDCTL_ARCHIVE_KEY", "")
		t.Setenv(jobid.Variable, string(tc.job))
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

package snapshotx_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/schematest"
)

const (
	archived   = "../../pkg/archive/testdata/v1/archive" // revisions 4 to 13
	archiveKey = "../../pkg/archive/testdata/v1/archive-read.key"
)

// TestSnapshotFromArchive gives URL@MOMENT to commands that take a snapshot file.
func TestSnapshotFromArchive(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"status":  {"status", archived + "@rev:10"},
		"verify":  {"verify", archived + "@rev:10"},
		"restore": {"restore", archived + "@rev:10", "--data-dir", filepath.Join(t.TempDir(), "new")},
		"save":    {"save", filepath.Join(t.TempDir(), "then.db"), "--from", archived + "@rev:10"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := runWith(t.Context(), nil, append(args, "--archive-key", archiveKey)...)
			if got.code != 0 || strings.Contains(got.out+got.err, os.TempDir()+"/etcd-archive") {
				t.Errorf("%+v", got)
			}
			if name != "save" && !strings.Contains(got.err, "revision 10, as of 2026-12-20") {
				t.Errorf("the point in time is missing: %q", got.err)
			}
		})
	}
}

// TestSaveEarlierState checks that save prints how far the revisions have come since then, because the file
// does not contain that.
func TestSaveEarlierState(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "then.db")
	got := runWith(t.Context(), nil, "save", file, "--from", archived+"@rev:10", "--archive-key", archiveKey)
	_, flags, ok := strings.Cut(got.out, "than that, add:\n")
	if got.code != 0 || !ok {
		t.Fatalf("%+v", got)
	}
	again := runWith(t.Context(), nil, append([]string{"restore", file, "--data-dir", filepath.Join(t.TempDir(), "new"), "-w", "json"}, strings.Fields(flags)...)...)
	if again.code != 0 || !strings.Contains(again.out, "--seen-revision") {
		t.Errorf("%+v", again)
	}
}

// TestAfterEndOfArchive checks the warning for a time after the end of the archive, because later changes
// are missing.
func TestAfterEndOfArchive(t *testing.T) {
	t.Parallel()
	for moment, warned := range map[string]bool{"@2026-12-20T08:20:00Z": true, "@rev:13": false} {
		checkWarning(t, archived+moment, "the archive ends at", warned, "--archive-key", archiveKey)
	}
}

// checkWarning checks the warning of status and of save --from for a point in time.
func checkWarning(t *testing.T, moment, warning string, is bool, flags ...string) {
	t.Helper()
	for _, args := range [][]string{{"status", moment}, {"save", filepath.Join(t.TempDir(), "then.db"), "--from", moment}} {
		if got := runWith(t.Context(), nil, append(args, flags...)...); got.code != 0 || strings.Contains(got.err, warning) != is {
			t.Errorf("%q: %+v", args, got)
		}
	}
}

// TestTimeWithoutArchiver checks the warning for a time whose changes were archived minutes later.
func TestTimeWithoutArchiver(t *testing.T) {
	t.Parallel()
	begun := time.Date(2026, 12, 20, 8, 0, 0, 0, time.UTC)
	c := archivetest.New(t, archive.Key{}, begun)
	c.Put("key", []byte("old"))
	c.Base()
	c.Now = begun.Add(10 * time.Second)
	c.Cut()
	c.Now = begun.Add(5 * time.Minute) // an archiver is running again
	c.Put("key", []byte("new"))
	c.Cut()
	for moment, warned := range map[string]bool{"@2026-12-20T08:00:30Z": false, "@2026-12-20T08:03:00Z": true, "@2026-12-20T08:05:00Z": false} {
		checkWarning(t, c.Archive.Bucket.URL()+moment, "nothing seems to have been archived", warned)
	}
}

// TestTimeBetweenNightlySnapshots checks that a time after a nightly snapshot only causes a warning if a night is missing.
func TestTimeBetweenNightlySnapshots(t *testing.T) {
	t.Parallel()
	begun := time.Date(2026, 12, 10, 3, 0, 0, 0, time.UTC)
	c := archivetest.New(t, archive.Key{}, begun)
	for _, night := range []int{0, 1, 4} {
		c.Now = begun.AddDate(0, 0, night)
		c.Put("key", []byte(c.Now.String()))
		c.Once()
	}
	for day, warned := range map[string]bool{"10": false, "11": false, "13": true, "14": false, "16": true} {
		checkWarning(t, c.Archive.Bucket.URL()+"@2026-12-"+day+"T20:00:00Z", "warning: ", warned)
	}
}

// TestPrintedTimes checks that an archive accepts the times that status and a refusal print, which are whole seconds.
func TestPrintedTimes(t *testing.T) {
	t.Parallel()
	printed := regexp.MustCompile(`(?:from|to|covers) +(2026-\S+ \S+(?: [+-]\d\d:\d\d)?|2026-\S+T[^;\s]+)`)
	for _, fraction := range []time.Duration{0, 400 * time.Millisecond} {
		for _, length := range []time.Duration{0, 300 * time.Millisecond, 3 * time.Second} {
			c := archivetest.New(t, archive.Key{}, time.Date(2026, 12, 20, 8, 0, 0, int(fraction), time.UTC))
			c.Put("key", []byte("old"))
			c.Base()
			if length > 0 {
				c.Now = c.Now.Add(length)
				c.Put("key", []byte("new"))
				c.Cut()
			}
			url := c.Archive.Bucket.URL()
			text := runWith(t.Context(), nil, "status", url).out + runWith(t.Context(), nil, "status", url+"@rev:99").err
			times := printed.FindAllStringSubmatch(text, -1)
			if len(times) != 4 {
				t.Fatalf("%d times in\n%s", len(times), text)
			}
			for _, match := range times {
				if got := runWith(t.Context(), nil, "status", url+"@"+match[1]); got.code != 0 {
					t.Errorf("%s%+v", text, got)
				}
			}
		}
	}
}

// TestRevisionOfEarlierState checks that revision, like restore, includes later revisions in the archive
// (invariant I5), and that restore accepts the command that it prints.
func TestRevisionOfEarlierState(t *testing.T) {
	t.Parallel()
	key := []string{"--archive-key", archiveKey, "-w", "json"}
	var found surveyOf
	for _, args := range [][]string{{archived + "@rev:10"}, {"--for", archived + "@rev:10"}} {
		got := runWith(t.Context(), nil, append(append([]string{"revision"}, args...), key...)...)
		if err := json.Unmarshal([]byte(got.out), &found); err != nil || found.HighestRevision != 13 {
			t.Fatalf("%v: %v, %+v", args, err, got)
		}
	}
	var plan planOf
	target := []string{"--data-dir", filepath.Join(t.TempDir(), "m")}
	got := runWith(t.Context(), nil, slices.Concat([]string{"restore", archived + "@rev:10", "--dry-run"}, target, key)...)
	if err := json.Unmarshal([]byte(got.out), &plan); err != nil || plan.Revision.HighestRevision != found.Restore.HighestRevision {
		t.Errorf("%v: restore says %+v, revision %+v", err, got, found.Restore)
	}
	succeeded(t, runWith(t.Context(), nil, slices.Concat(strings.Fields(found.Restore.Command)[1:], target, key)...))
}

// TestPruneUnfinished checks that prune removes an old unfinished upload, but not a recent one, which may
// still continue.
func TestPruneUnfinished(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	if err := os.CopyFS(place, os.DirFS(archived)); err != nil {
		t.Fatal(err)
	}
	old, young := filepath.Join(place, "snapshot.ABCDEFGH.part"), filepath.Join(place, "snapshot.ABCDEFGI.part")
	for file, age := range map[string]time.Duration{old: 25 * time.Hour, young: time.Hour} {
		if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(file, time.Time{}, time.Now().Add(-age)); err != nil {
			t.Fatal(err)
		}
	}
	prune := []string{"archive", "prune", place, "--keep", "1h", "--archive-key", archiveKey}
	for _, c := range []struct{ flag, want string }{{"--yes=false", "Would delete them: add --yes"}, {"--yes", "Deleted them"}} {
		if got := runWith(t.Context(), nil, append(prune, c.flag)...); got.code != 0 || !strings.Contains(got.out, "Unfinished uploads: 1\n"+c.want) {
			t.Errorf("%s: %+v", c.flag, got)
		}
	}
	if _, err := os.Stat(old); err == nil {
		t.Error("the old one is left")
	}
	if _, err := os.Stat(young); err != nil {
		t.Error(err)
	}
}

// TestWholeArchives shows, verifies and prunes an archive.
func TestWholeArchives(t *testing.T) {
	t.Parallel()
	for schema, args := range map[string][]string{
		"snapshot-x-archive-status": {"status", archived},
		"snapshot-x-archive-verify": {"verify", archived},
		"snapshot-x-archive-prune":  {"archive", "prune", archived, "--keep", "1s"},
		"snapshot-x-archive-copy":   {"archive", "copy", archived, filepath.Join(t.TempDir(), "copy"), "--keep", "1h"},
		"snapshot-x-archive-save":   {"save", filepath.Join(t.TempDir(), "newest.db"), "--from", archived},
	} {
		t.Run(schema, func(t *testing.T) {
			t.Parallel()
			got := runWith(t.Context(), nil, append(args, "--archive-key", archiveKey, "-w", "json")...)
			if got.code != 0 {
				t.Fatalf("%+v", got)
			}
			schematest.Require(t, schema, got.out)
		})
	}
}

// TestArchiveMistakes checks that invalid arguments are reported before anything is fetched or written.
func TestArchiveMistakes(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args []string
		code int
		want string
		hint string
	}{
		"no key":               {[]string{"status", archived + "@rev:10"}, 2, "the key of the archive is needed", "--archive-key"},
		"a file without a key": {[]string{"status", archived, "--archive-key", "archive_test.go"}, 2, "malformed", "archive keygen"},
		"no such moment":       {[]string{"status", archived + "@25:00", "--archive-key", archiveKey}, 2, `not a point in time: "25:00"`, "@14:32"},
		"never archived":       {[]string{"status", archived + "@rev:99", "--archive-key", archiveKey}, 1, "this was not archived: rev:99", "revisions 4 to 13"},
		"in the future":        {[]string{"status", archived + "@2999-01-01T00:00:00Z", "--archive-key", archiveKey}, 2, "is in the future", "newest"},
		"no bucket":            {[]string{"archive", "s3://", "--unencrypted"}, 2, "not a place for an archive", "s3://BUCKET/PREFIX"},
		"a slash is missing":   {[]string{"archive", "s3:/backups", "--unencrypted"}, 2, "not a place for an archive", "give s3://backups"},
		"neither key nor no":   {[]string{"archive", "x"}, 2, "--archive-key is missing", "--help"},
		"too often":            {[]string{"archive", "x", "--unencrypted", "--interval", "1ms"}, 2, "at least 1s", "--help"},
		"save into one":        {[]string{"save", archived}, 2, "not into the archive", "etcdctl-snapshot-x archive"},
		"prune without TIME":   {[]string{"archive", "prune", archived}, 2, "--keep is missing", "--help"},
		"a moment to prune":    {[]string{"archive", "prune", archived + "@rev:5", "--keep", "7d"}, 2, "is a point in time of an archive", "--help"},
		"another command":      {[]string{"archive", "status"}, 2, "looks like a command", "etcdctl-snapshot-x status --help"},
		"a misspelled command": {[]string{"archive", "keygne"}, 2, "looks like a command", "archive keygen --help"},
		"a word for a time":    {[]string{"status", archived + "@yesterday", "--archive-key", archiveKey}, 2, `not a point in time: "yesterday"`, "@14:32"},
		"nothing there":        {[]string{"archive", "prune", t.TempDir(), "--keep", "7d"}, 1, "there is no archive", "etcdctl-snapshot-x archive"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := runWith(t.Context(), nil, tc.args...)
			if got.code != tc.code || got.out != "" || !strings.Contains(got.err, tc.want) || !strings.Contains(got.err, tc.hint) {
				t.Errorf("%+v", got)
			}
		})
	}
}

// TestRestoreWithoutFile checks that a state that is restored directly from an archive has the same bytes
// as one restored from its snapshot.
func TestRestoreWithoutFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "then.db")
	token := restored(t, archived+"@rev:10", "--archive-key", archiveKey, "--dry-run", "--data-dir", filepath.Join(dir, "direct")).InitialClusterToken
	same := []string{"--archive-key", archiveKey, "--bump-revision", "5", "--mark-compacted", "--initial-cluster-token", token}
	for _, args := range [][]string{
		{"save", file, "--from", archived + "@rev:10", "--archive-key", archiveKey},
		append([]string{"restore", archived + "@rev:10", "--data-dir", filepath.Join(dir, "direct")}, same...),
		append([]string{"restore", file, "--data-dir", filepath.Join(dir, "by-file")}, same...),
		append([]string{"restore", archived + "@rev:10", "--all-members", "--output-dir", filepath.Join(dir, "all"), "--initial-cluster", initialCluster3}, same...),
		append([]string{"restore", file, "--all-members", "--output-dir", filepath.Join(dir, "all-by-file"), "--initial-cluster", initialCluster3}, same...),
	} {
		if got := runWith(t.Context(), nil, args...); got.code != 0 {
			t.Fatalf("%q: %+v", args, got)
		}
	}
	for at, want := range map[string]string{"direct": "by-file", "all/m1.etcd": "all-by-file/m1.etcd", "all/m3.etcd": "all-by-file/m3.etcd"} {
		if !bytes.Equal(read(t, filepath.Join(dir, at, "member/snap/db")), read(t, filepath.Join(dir, want, "member/snap/db"))) {
			t.Errorf("%s has another database than %s", at, want)
		}
	}
}

// TestRestoreEarlierState checks that a cluster restored from an earlier state starts above all revisions
// in the archive (invariant I5).
func TestRestoreEarlierState(t *testing.T) {
	t.Parallel()
	for moment, want := range map[string]string{"@rev:10": "13 (the archive)", "": "13 (the snapshot)"} {
		got := runWith(t.Context(), nil, "restore", archived+moment, "--dry-run", "--archive-key", archiveKey, "--data-dir", filepath.Join(t.TempDir(), "new"))
		if got.code != 0 || !strings.Contains(got.out, want) || !strings.Contains(got.out, "clock: ") {
			t.Errorf("%q: %+v", moment, got)
		}
	}
}

// TestHashKVOfArchive checks the hash that etcd had computed for its history up to a revision.
func TestHashKVOfArchive(t *testing.T) {
	t.Parallel()
	if got := runWith(t.Context(), nil, "hashkv", archived+"@rev:10", "--archive-key", archiveKey); got.code != 0 || !strings.HasPrefix(got.out, "1521065274") {
		t.Errorf("%+v", got)
	}
}

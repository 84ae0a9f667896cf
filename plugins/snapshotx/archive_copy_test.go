package snapshotx_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/azuretest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

// toCopy returns the directory of an archive of the last days, and the files with its keys.
func toCopy(t *testing.T, days int) (dir, readKey, writeKey string) {
	t.Helper()
	key, err := archive.NewKey()
	readKey, writeKey = filepath.Join(t.TempDir(), "read.key"), filepath.Join(t.TempDir(), "write.key")
	kit.Must(t, err, os.WriteFile(readKey, []byte(key.ReadingText()), 0o600), os.WriteFile(writeKey, []byte(key.WritingText()), 0o600))
	c := archivetest.New(t, key, time.Now().Add(-time.Duration(days)*24*time.Hour))
	for range days {
		c.Put("day", []byte(c.Now.String()))
		c.Base()
		c.Now = c.Now.Add(23 * time.Hour)
		c.Put("evening", []byte(c.Now.String()))
		c.Cut()
		c.Now = c.Now.Add(time.Hour)
	}
	return c.Dir, readKey, writeKey
}

func requireRun(t *testing.T, code int, want string, args ...string) {
	t.Helper()
	if got := runWith(t.Context(), nil, args...); got.code != code || !strings.Contains(got.out+got.err, want) {
		t.Fatalf("%q, want %d and %q: %+v", args, code, want, got)
	}
}

// storeFor starts an S3 store that fails the test if a request has other credentials.
func storeFor(t *testing.T, id, token string) (*s3test.Store, string) {
	t.Helper()
	store := s3test.New(s3test.Habits{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got, _ := s3test.Signed(r, id+"-secret", r.Header.Get("X-Amz-Content-Sha256")); r.Method == http.MethodGet && got != id || r.Header.Get("X-Amz-Security-Token") != token {
			t.Errorf("the store of %s gets %v", id, r.Header)
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return store, server.URL
}

// TestCopyThroughStores copies an archive from a directory through two S3 stores and Azure to another directory.
//
// Not parallel: it changes the environment.
func TestCopyThroughStores(t *testing.T) {
	dir, readKey, writeKey := toCopy(t, 3)
	_, first := storeFor(t, "first", "session")
	store, second := storeFor(t, "second", "")
	azure := azuretest.Start(t, azuretest.Settings{})
	setenv := func(variables ...string) {
		for _, variable := range variables {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, value)
		}
	}
	setenv("HOME="+t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "ETCDCTL_ARCHIVE_KEY="+writeKey, "AWS_ENDPOINT_URL_S3="+first, "AWS_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=first", "AWS_SECRET_ACCESS_KEY=first-secret", "AWS_SESSION_TOKEN=session")
	for _, name := range []string{"AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_SERVICE_ENDPOINT"} {
		t.Setenv(name, azure.Getenv(name))
	}
	const inS3, inAzure, all = "s3://backups/prod", "azure://backups/prod", "Copied 3 snapshots and 5 segments"
	requireRun(t, 0, all, "archive", "copy", dir, inS3)
	requireRun(t, 2, "is the archive itself", "archive", "copy", inS3, inS3+"/")
	requireRun(t, 2, "inside the other", "archive", "copy", inS3, inS3+"/copy")
	setenv("TO_AWS_ENDPOINT_URL="+second, "TO_AWS_REGION=us-east-1")
	requireRun(t, 1, "TO_AWS_ACCESS_KEY_ID", "archive", "copy", inS3, inS3)
	setenv("TO_AWS_ACCESS_KEY_ID=second", "TO_AWS_SECRET_ACCESS_KEY=second-secret")
	requireRun(t, 0, all, "archive", "copy", inS3, inS3, "--sse", "AES256")
	for name, encryption := range store.Encryption() {
		if !strings.Contains(encryption, "AES256") {
			t.Errorf("%s is encrypted with %q", name, encryption)
		}
	}
	setenv("AWS_ENDPOINT_URL_S3="+second, "AWS_ACCESS_KEY_ID=second", "AWS_SECRET_ACCESS_KEY=second-secret", "AWS_SESSION_TOKEN=")
	requireRun(t, 0, all, "archive", "copy", inS3, inAzure)
	requireRun(t, 0, "Nothing is new", "archive", "copy", inS3, inAzure)
	last := filepath.Join(t.TempDir(), "copy")
	requireRun(t, 0, all, "archive", "copy", inAzure, last)
	requireRun(t, 0, "", "verify", last, "--archive-key", readKey)
}

func TestCopyWithPolicy(t *testing.T) {
	t.Parallel()
	dir, readKey, writeKey := toCopy(t, 4)
	full, fresh := filepath.Join(t.TempDir(), "full"), filepath.Join(t.TempDir(), "fresh")
	requireRun(t, 0, "warning: without a key", "archive", "copy", dir, full)
	requireRun(t, 2, "--archive-key", "archive", "copy", dir, full, "--keep", "1h")
	for to, want := range map[string]string{full: "Deleted the changes after 3 kept snapshots", fresh: "Copied 4 snapshots and 1 segment of"} {
		args := []string{"archive", "copy", dir, to, "--keep", "12h", "--keep-daily", "30d", "--archive-key", writeKey}
		if to == full {
			requireRun(t, 6, "--give-up changes", args...)
			requireRun(t, 0, want, append(args, "--give-up", "changes")...)
		} else {
			requireRun(t, 0, want, args...)
		}
		requireRun(t, 0, "Nothing is new\nThe copy ends at revision 9", args...)
		requireRun(t, 0, "", "verify", to, "--archive-key", readKey)
	}
	requireRun(t, 0, "", "save", filepath.Join(t.TempDir(), "old.db"), "--from", dir+"@rev:3", "--archive-key", readKey)
}

func TestCopyMistakes(t *testing.T) {
	t.Parallel()
	dir, _, writeKey := toCopy(t, 2)
	other, _, otherKey := toCopy(t, 1)
	to, link := filepath.Join(t.TempDir(), "copy"), filepath.Join(t.TempDir(), "link")
	snapshots, err := filepath.Glob(filepath.Join(dir, "*", "*", "snapshot"))
	kit.Must(t, err, os.Symlink(dir, link))
	requireRun(t, 2, "got 1 argument", "archive", "copy", dir)
	requireRun(t, 2, "is a point in time", "archive", "copy", dir+"@14:00", to)
	requireRun(t, 2, "is one timeline", "archive", "copy", filepath.Dir(filepath.Dir(snapshots[0])), to)
	requireRun(t, 2, "--keep is missing", "archive", "copy", dir, to, "--keep-daily", "30d")
	requireRun(t, 2, "is the archive itself", "archive", "copy", dir, link, "--keep", "1s")
	requireRun(t, 2, "inside the other", "archive", "copy", dir, filepath.Join(link, "a", "b"))
	requireRun(t, 2, "is the wrong one", "archive", "copy", dir, to, "--archive-key", otherKey)
	requireRun(t, 6, "contains another archive", "archive", "copy", dir, other, "--archive-key", writeKey)
	requireRun(t, 1, "there is no archive", "archive", "copy", to, dir)
	kit.Must(t, os.WriteFile(snapshots[0], []byte("gone"), 0o600))
	requireRun(t, 5, filepath.Base(filepath.Dir(snapshots[0]))+"/snapshot", "archive", "copy", dir, to, "--archive-key", writeKey)
	requireRun(t, 5, "--accept-damage", "archive", "copy", dir, to, "--archive-key", writeKey)
	requireRun(t, 0, "Accepted: ", "archive", "copy", dir, to, "--archive-key", writeKey, "--accept-damage")
	requireRun(t, 0, "Not compared: ", "archive", "copy", dir, to, "--archive-key", writeKey)
	requireRun(t, 0, "", "status", to, "--archive-key", writeKey)
}

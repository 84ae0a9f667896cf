package snapshotx_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/azuretest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestUncheckedUsers restores an archive whose segments do not record the users, as those of earlier versions.
func TestUncheckedUsers(t *testing.T) {
	t.Parallel()
	const text = "users, roles and passwords are those of the snapshot of "
	c := archivetest.New(t, archive.Key{}, time.Date(2026, 12, 20, 8, 0, 0, 0, time.UTC))
	c.Base()
	c.Put("key", nil)
	c.Cut()

	requireRun(t, 0, text, "restore", c.Dir, "--data-dir", filepath.Join(t.TempDir(), "new"))
	requireRun(t, 0, text, "save", filepath.Join(t.TempDir(), "new.db"), "--from", c.Dir)
	if got := runWith(t.Context(), nil, "status", c.Dir+"@now"); got.code != 0 || strings.Contains(got.err, text) {
		t.Errorf("a command that restores nothing: %+v", got)
	}
}

// TestMisdatedTimeIsRefused asks for a time that only a snapshot with a wrong clock seems to have, and follows the hint.
func TestMisdatedTimeIsRefused(t *testing.T) {
	t.Parallel()
	c := archivetest.New(t, archive.Key{}, time.Date(2026, 12, 20, 8, 0, 0, 0, time.UTC))
	c.Base()
	c.Put("key", nil)
	c.Restored(archive.Forgotten)
	c.Now = c.Now.AddDate(0, 0, -20)
	c.Base()

	dir := filepath.Join(t.TempDir(), "new")
	got := runWith(t.Context(), nil, "restore", c.Dir+"@2026-12-10T08:00:00Z", "--data-dir", dir)
	if got.code != 6 || !strings.Contains(got.err, "clock of an archiver") {
		t.Fatalf("%+v", got)
	}
	words := strings.Fields(got.err)
	requireRun(t, 0, "", "restore", words[len(words)-1], "--data-dir", dir)
}

// TestSoftDeletedEndIsRefused deletes the newest segment, so that the archive seems to end earlier.
//
// Not parallel: it changes the environment.
func TestSoftDeletedEndIsRefused(t *testing.T) {
	c := archivetest.New(t, archive.Key{}, time.Date(2026, 12, 20, 8, 0, 0, 0, time.UTC))
	c.Base()
	for range 2 {
		c.Put("key", nil)
		c.Cut()
	}

	store := azuretest.Start(t, azuretest.Settings{SoftDays: 30})
	for _, name := range []string{"AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_SERVICE_ENDPOINT", "AZURE_STORAGE_CONNECTION_STRING", "REQUESTS_CA_BUNDLE"} {
		t.Setenv(name, store.Getenv(name))
	}
	files, err := filepath.Glob(filepath.Join(c.Dir, "*", "*", "*"))
	kit.Must(t, err)
	object := func(file string) string { return "prod" + strings.TrimPrefix(file, c.Dir) }
	for _, file := range append(files, filepath.Join(c.Dir, "next")) {
		content, err := os.ReadFile(file)
		kit.Must(t, err)
		store.Write(object(file), content)
	}
	store.Delete(object(files[1]))

	const url = "azure://backups/prod"
	out := filepath.Join(t.TempDir(), "new.db")
	requireRun(t, 6, "archive repair "+url, "save", out, "--from", url)
	requireRun(t, 0, "revision 2,", "save", out, "--from", url+"@now")
}

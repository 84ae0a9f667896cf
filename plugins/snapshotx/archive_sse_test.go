package snapshotx_test

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

// TestIgnoredEncryption copies an unencrypted archive with --sse to a store that encrypts, and to one that does not.
//
// Not parallel: it changes the environment.
func TestIgnoredEncryption(t *testing.T) {
	dir := threeDays(t, archive.Key{})
	for code, habits := range map[int]s3test.Habits{0: {}, 2: {Plain: true}} {
		store, _, _ := uploadArchive(t, t.TempDir(), habits)
		t.Setenv("ETCDCTL_ARCHIVE_KEY", "")
		for range 2 {
			requireRun(t, code, "", "archive", "copy", dir, uploadURL, "--sse", "AES256")
		}
		if objects := store.Encryption(); code != 0 && len(objects) > 1 {
			t.Errorf("the store has %v", objects)
		}
	}
}

package snapshotx_test

import (
	"encoding/pem"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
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

// TestCopyKeepsProtection copies archives that only server-side encryption protects. If the copy would have less, nothing
// of the archive reaches it until the user chooses its encryption, or runs the printed command.
//
// Not parallel: it changes the environment.
func TestCopyKeepsProtection(t *testing.T) {
	dir := threeDays(t, archive.Key{})
	store := s3test.New(s3test.Habits{})
	server := httptest.NewTLSServer(store)
	t.Cleanup(server.Close)
	ca, key := filepath.Join(t.TempDir(), "ca.crt"), filepath.Join(t.TempDir(), "sse-c.key")
	kit.Must(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600),
		os.WriteFile(key, []byte(strings.Repeat("k", 32)), 0o600))
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": server.URL, "AWS_CA_BUNDLE": ca, "AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": "source", "AWS_SECRET_ACCESS_KEY": "source",
		"TO_AWS_ACCESS_KEY_ID": "offsite", "TO_AWS_SECRET_ACCESS_KEY": "offsite",
	} {
		t.Setenv(name, value)
	}
	snapshots := func(prefix string) (encryptions []string) {
		for name, encryption := range store.Encryption() {
			if strings.HasPrefix(name, prefix+"/") && path.Base(name) == "snapshot" {
				encryptions = append(encryptions, encryption)
			}
		}
		return encryptions
	}

	for name, flags := range map[string]struct{ write, read []string }{
		"aes":      {write: []string{"--sse=AES256"}},
		"kms":      {write: []string{"--sse=aws:kms", "--sse-kms-key-id=id"}},
		"customer": {[]string{"--sse-c-key", key}, []string{"--sse-c-key", key}},
	} {
		from := "s3://backups/" + name
		requireRun(t, 0, "", append([]string{"archive", "copy", dir, from}, flags.write...)...)
		copyTo := func(to string, more ...string) []string {
			return slices.Concat([]string{"archive", "copy", from, to}, flags.read, more)
		}

		disk := filepath.Join(t.TempDir(), "copy")
		printed := refusedWith(t, copyTo(disk)...)
		if _, err := os.Stat(disk); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: the directory after a refusal: %v", name, err)
		}
		requireRun(t, 0, "", printed[0]...)
		requireSnapshots(t, disk, 3)

		printed = refusedWith(t, copyTo(from+"-plain")...)
		if got := snapshots(name + "-plain"); got != nil {
			t.Errorf("%s: after a refusal, the copy has %q", name, got)
		}
		requireRun(t, 0, "", printed[0]...)
		requireRun(t, 0, "", copyTo(from+"-chosen", "--sse=aws:kms")...)
		if plain, chosen := snapshots(name+"-plain"), snapshots(name+"-chosen"); !slices.Equal(plain, []string{"", "", ""}) || !slices.Equal(chosen, slices.Repeat([]string{"aws:kms"}, 3)) {
			t.Errorf("%s: the copies have %q and %q", name, plain, chosen)
		}
	}

	t.Setenv("TO_ETCDCTL_SSE_C_KEY", key)
	requireRun(t, 0, "", "archive", "copy", "s3://backups/customer", "s3://backups/own-key", "--sse-c-key", key)
}

// TestCopyWithDefaultEncryption copies between buckets that encrypt without a request.
//
// Not parallel: it changes the environment.
func TestCopyWithDefaultEncryption(t *testing.T) {
	store, _, _ := uploadArchive(t, t.TempDir(), s3test.Habits{})
	t.Setenv("ETCDCTL_ARCHIVE_KEY", "")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for prefix, kind := range map[string]string{"/backups/aes": "AES256", "/backups/kms": "aws:kms"} {
			if r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, prefix) {
				r.Header.Set("X-Amz-Server-Side-Encryption", kind)
			}
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	t.Setenv("AWS_ENDPOINT_URL_S3", server.URL)

	dir := threeDays(t, archive.Key{})
	requireRun(t, 0, "", "archive", "copy", dir, "s3://backups/aes")
	requireRun(t, 0, "", "archive", "copy", "s3://backups/aes", t.TempDir()) // the user has not asked for that encryption
	requireRun(t, 0, "", "archive", "copy", dir, "s3://backups/kms")
	requireRun(t, 0, "", "archive", "copy", "s3://backups/kms", "s3://backups/kms-second")
	refusedWith(t, "archive", "copy", "s3://backups/kms", "s3://backups/aes-second")
}

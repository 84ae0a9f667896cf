package etcdrestore_test

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

// servedBytes counts the answers of a store.
type servedBytes struct {
	http.ResponseWriter
	sum *atomic.Int64
}

func (w servedBytes) Write(p []byte) (int, error) {
	w.sum.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

// TestArchiveIsDownloadedOnce runs commands up to their connection to the nodes, for which they have no kubeconfig.
func TestArchiveIsDownloadedOnce(t *testing.T) {
	need.Long(t)
	const size = 500_000 // of the base, and of each segment
	var served atomic.Int64
	objects, home, temp := s3test.New(s3test.Habits{Versions: true}), t.TempDir(), t.TempDir()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { objects.ServeHTTP(servedBytes{w, &served}, r) }))
	defer server.Close()
	key, err := archive.NewKey()
	kit.Must(t, err, os.WriteFile(home+"/key", []byte(key.ReadingText()), 0o600))
	for name, value := range map[string]string{
		"HOME": home, "XDG_CACHE_HOME": home, "XDG_CONFIG_HOME": home, "TMPDIR": temp, "ETCDCTL_ARCHIVE_KEY": home + "/key", "AWS_REGION": "us-east-1",
		"AWS_ENDPOINT_URL": server.URL, "AWS_ACCESS_KEY_ID": "identity", "AWS_SECRET_ACCESS_KEY": "password", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	const url = "s3://bucket/a"
	c := archivetest.New(t, key, time.Now().Add(-time.Hour))
	c.Archive.Bucket, err = bucket.Open(t.Context(), url, bucket.S3Options{Getenv: os.Getenv})
	kit.Must(t, err)
	value, revision := make([]byte, size), int64(0)
	write := func(archive func()) {
		_, _ = rand.NewChaCha8([32]byte{byte(revision)}).Read(value)
		revision, c.Now = c.Put(fmt.Sprint("/registry/secrets/shop/", revision), slices.Clone(value)), c.Now.Add(time.Minute)
		archive()
	}
	cache, err := os.UserCacheDir()
	kit.Must(t, err)
	var out bytes.Buffer
	try := func(downloads int64, cached int, args ...string) []string {
		t.Helper()
		out.Reset()
		served.Store(0)
		etcdrestore.Run(t.Context(), etcdrestore.Streams{Out: &out, ErrOut: &out}, append(args, "--kubeconfig", home+"/none"))
		files, _ := filepath.Glob(filepath.Join(cache, "etcd-restore", "downloads", "*"))
		left, _ := os.ReadDir(temp)
		stale := len(args) > 1 && !strings.Contains(out.String(), fmt.Sprintf("revision %d,", revision))
		if n := served.Load() - downloads*size; n < 0 || n > size/10 || len(files) != cached || len(left) > 0 || stale {
			t.Fatalf("%s: %d bytes, %d cached files, left %v\n%s", args, served.Load(), len(files), left, &out)
		}
		return files
	}
	write(c.Base)
	write(c.Cut)
	try(2, 2, "plan", url)
	try(0, 2, "restore", url)
	write(c.Cut)
	for _, file := range try(1, 3, "restore", url) {
		text, err := os.ReadFile(file)
		if kit.Must(t, err); bytes.Contains(text, value[100:132]) {
			t.Errorf("%s is not encrypted", file)
		}
		text[size/2]++
		kit.Must(t, os.WriteFile(file, text, 0o600))
	}
	files := try(3, 3, "restore", url)
	try(3, 3, "ls", url)

	kit.Must(t, os.Chtimes(files[0], time.Time{}, time.Now().Add(-2*scratch.Retention)))
	killed, err := scratch.New("")
	kit.Must(t, err)
	killed.Keep()
	try(0, 2, "status")
	try(0, 0, "cleanup")

	t.Setenv("ETCDCTL_ARCHIVE_KEY", "")
	c = archivetest.New(t, archive.Key{}, c.Now)
	write(c.Base)
	try(0, 0, "plan", c.Dir)

	const plain = "s3://bucket/plain"
	c = archivetest.New(t, archive.Key{}, c.Now)
	c.Archive.Bucket, err = bucket.Open(t.Context(), plain, bucket.S3Options{Getenv: os.Getenv})
	kit.Must(t, err)
	write(c.Base)
	write(c.Cut)
	try(2, 2, "plan", plain)
	for _, file := range try(0, 2, "restore", plain) {
		info, err := os.Stat(file)
		if kit.Must(t, err); info.Mode().Perm() != 0o600 || !strings.Contains(out.String(), "stays in "+filepath.Dir(file)) {
			t.Errorf("%s has the mode %v\n%s", file, info.Mode(), &out)
		}
		text, err := os.ReadFile(file)
		kit.Must(t, err)
		text[size/2]++
		kit.Must(t, os.WriteFile(file, text, 0o600))
	}
	try(2, 2, "restore", plain)
	try(0, 0, "cleanup")
}

// TestCommandsWithSnapshots checks which commands use cached downloads, and how the others answer to a snapshot on a node.
func TestCommandsWithSnapshots(t *testing.T) {
	t.Parallel()
	var visit func(cmd *cobra.Command, words []string)
	visit = func(cmd *cobra.Command, words []string) {
		for _, below := range cmd.Commands() {
			visit(below, append(slices.Clone(words), below.Name()))
		}
		name := strings.Join(words, " ")
		if _, cached := cmd.Annotations[archivecmd.Cached]; cached != slices.Contains([]string{"plan", "restore", "rebuild", "recover"}, name) {
			t.Errorf("%s uses the cache: %t", name, cached)
		}
		if _, takes := cmd.Annotations[archivecmd.OnNodes]; takes || !strings.Contains(cmd.Use, "SNAPSHOT") {
			return
		}
		var out bytes.Buffer
		code := etcdrestore.Run(t.Context(), etcdrestore.Streams{Out: &out, ErrOut: &out}, append(words, "cp1:/b/s.db"))
		if code != 2 || !strings.Contains(out.String(), "save s.db --node cp1:/b/s.db") {
			t.Errorf("%s: exit code %d\n%s", name, code, &out)
		}
	}
	visit(etcdrestore.NewRoot(etcdrestore.Streams{Out: io.Discard, ErrOut: io.Discard}), nil)
}

// TestUploadsExpire checks that a workstation that connects removes the old uploads of a node, unless they are in use.
func TestUploadsExpire(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	state := filepath.Join(t.TempDir(), "state")
	uploads := filepath.Join(state, "uploads")
	kit.Must(t, os.MkdirAll(uploads, 0o700), os.WriteFile(uploads+"/new.db", nil, 0o600), os.WriteFile(uploads+"/lent-old.db", nil, 0o600),
		os.Chtimes(uploads+"/lent-old.db", time.Time{}, time.Now().Add(-2*scratch.Retention)))
	connect := func() string {
		etcdrestore.Run(t.Context(), etcdrestore.Streams{In: new(bytes.Buffer), Out: t.Output(), ErrOut: t.Output()}, []string{"node", "hold", "--state-dir", state})
		left, _ := fs.Glob(os.DirFS(uploads), "*")
		return strings.Join(left, " ")
	}
	other, err := scratch.Reopen(uploads) // locks it, as a connected workstation does
	if kit.Must(t, err); connect() != "lent-old.db new.db" {
		t.Error("uploads in use were removed")
	}
	other.Keep()
	for begun := time.Now(); connect() != "new.db"; time.Sleep(10 * time.Millisecond) { // a starting process may share the lock
		if time.Since(begun) > time.Minute {
			t.Fatalf("left: %s", connect())
		}
	}
}

package archiveinput

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/internal/iostreams"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestPKIFolder reads the files from a directory, from a tar, and from a file of keep-pki. The output must
// show the given name.
func TestPKIFolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	kit.Must(t, os.MkdirAll(filepath.Join(dir, "pki/etcd"), 0o700), os.WriteFile(filepath.Join(dir, "pki/etcd/ca.key"), []byte("a key"), 0o600))
	files, err := Pack(filepath.Join(dir, "pki"))
	kit.Must(t, err)
	key, err := archive.NewKey()
	kit.Must(t, err)
	kept, err := key.PackPKI(archive.PKI{Time: time.Now(), Digest: "0123456789abcdef0123456789abcdef"}, files)
	kit.Must(t, err)
	for name, text := range map[string][]byte{"pki.tar": files, "pki.age": kept, "read.key": []byte(key.ReadingText())} {
		kit.Must(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	var output bytes.Buffer
	fetcher, streams := NewFetcher(iostreams.Streams{Out: &output, ErrOut: io.Discard})
	defer fetcher.Close()
	a := &Access{KeyFile: filepath.Join(dir, "read.key"), fetcher: fetcher}
	for _, name := range []string{"pki", "pki.tar", "pki.age"} {
		given := filepath.Join(dir, name)
		folder, err := a.PKIFolder(t.Context(), given, "snapshot.db")
		kit.Must(t, err)
		if text, err := os.ReadFile(filepath.Join(folder, "etcd/ca.key")); string(text) != "a key" {
			t.Errorf("%s: %q, %v", name, text, err)
		}
		output.Reset()
		_, err = io.WriteString(streams.Out, folder)
		kit.Must(t, err)
		if output.String() != given {
			t.Errorf("the name of %s is %s", name, &output)
		}
	}
	if folder, err := a.PKIFolder(t.Context(), "", "snapshot.db"); folder != "/etc/kubernetes/pki" || err != nil {
		t.Errorf("by default: %s, %v", folder, err)
	}
	if _, err := a.PKIFolder(t.Context(), filepath.Join(dir, "missing"), "snapshot.db"); err == nil {
		t.Error("no error for a missing file")
	}
}

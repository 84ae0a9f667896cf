package archivecmd

import (
	"archive/tar"
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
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
	var printed bytes.Buffer
	fetcher, streams := NewFetcher(output.Streams{Out: &printed, ErrOut: io.Discard})
	defer fetcher.Close()
	a := &Access{KeyFile: filepath.Join(dir, "read.key"), fetcher: fetcher}
	for _, name := range []string{"pki", "pki.tar", "pki.age"} {
		given := filepath.Join(dir, name)
		folder, err := a.PKIFolder(t.Context(), given, "snapshot.db")
		kit.Must(t, err)
		if text, err := os.ReadFile(filepath.Join(folder, "etcd/ca.key")); string(text) != "a key" {
			t.Errorf("%s: %q, %v", name, text, err)
		}
		printed.Reset()
		_, err = io.WriteString(streams.Out, folder)
		kit.Must(t, err)
		if printed.String() != given {
			t.Errorf("the name of %s is %s", name, &printed)
		}
	}
	if folder, err := a.PKIFolder(t.Context(), "", "snapshot.db"); folder != "/etc/kubernetes/pki" || err != nil {
		t.Errorf("by default: %s, %v", folder, err)
	}
	if _, err := a.PKIFolder(t.Context(), filepath.Join(dir, "missing"), "snapshot.db"); err == nil {
		t.Error("no error for a missing file")
	}
}

// TestPackKeepsProtection sends a directory to a node. A link arrives as a file, without the directories of its target.
func TestPackKeepsProtection(t *testing.T) {
	t.Parallel()
	from, to := t.TempDir(), filepath.Join(t.TempDir(), "new")
	for dir, mode := range map[string]fs.FileMode{"/open": 0o755, "/closed": 0o700, "/unknown": 0o777} {
		kit.Must(t, os.MkdirAll(from+dir+"/sub", 0o755), os.Chmod(from+dir, mode),
			os.WriteFile(from+dir+"/sub/file", []byte("text"), 0o644), os.Symlink(from+dir+"/sub/file", from+dir+".link"))
	}
	files, err := Pack(from)
	kit.Must(t, err)
	_, err = Extract(files, to)
	kit.Must(t, err)
	for name, want := range map[string]fs.FileMode{
		"open": 0o755, "closed": 0o700, "unknown": 0o700, "closed/sub": 0o755, "closed/sub/file": 0o644,
		"open.link": 0o644, "closed.link": 0o600,
	} {
		requireMode(t, filepath.Join(to, name), want)
	}
}

// TestStoredWithoutDirectories sends files of keep-pki to a node, through a workstation that does not keep modes.
func TestStoredWithoutDirectories(t *testing.T) {
	t.Parallel()
	const certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	fetcher, _ := NewFetcher(output.Streams{Out: io.Discard, ErrOut: io.Discard})
	defer fetcher.Close()
	a := &Access{fetcher: fetcher}
	for name, tc := range map[string]struct {
		reader, text string
		was, want    fs.FileMode
	}{
		"enc.yaml":    {"", "kind: EncryptionConfiguration", 0o644, 0o600},
		"kubeconfig":  {"kube-vip", "client-key-data: AAAA", 0o644, 0o600},
		"tokens.csv":  {"kube-apiserver", "secret,admin,1", 0o644, 0o600},
		"cloud.conf":  {"kube-controller-manager", "password=secret", 0o644, 0o600},
		"mixed.pem":   {"kube-apiserver", certificate + "secret", 0o644, 0o600},
		"oidc.crt":    {"kube-apiserver", certificate, 0o644, 0o644},
		"haproxy.cfg": {"haproxy", "global", 0o644, 0o644},
		"check.sh":    {"keepalived", "true", 0o755, 0o755},
		"vault.json":  {"kms", "secret", 0o600, 0o600},
	} {
		var stored bytes.Buffer
		w := tar.NewWriter(&stored)
		kit.Must(t, w.WriteHeader(&tar.Header{
			Name: name, Mode: int64(tc.was), Size: int64(len(tc.text)), PAXRecords: map[string]string{"comment": tc.reader},
		}))
		_, err := io.WriteString(w, tc.text)
		kit.Must(t, err, w.Close())
		workstation, err := a.Unpack(stored.Bytes(), "archive")
		kit.Must(t, err, os.Chmod(filepath.Join(workstation, name), 0o666))
		sent, err := a.Tar(workstation)
		kit.Must(t, err)
		node, err := a.Unpack(sent, "standard input")
		kit.Must(t, err)
		requireMode(t, filepath.Join(node, name), tc.want)
	}
}

func requireMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	kit.Must(t, err)
	if got := info.Mode().Perm(); got != want {
		t.Errorf("%s has the mode %o, want %o", path, got, want)
	}
}

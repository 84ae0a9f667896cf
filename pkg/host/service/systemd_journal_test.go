package service

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// journal is a journal of systemd 252 with two runs of an etcd that did not start.
//
//go:embed testdata/etcd.journal.gz
var journal []byte

// TestLastError reads the error of each run, and not that of the other one.
func TestLastError(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	dir := filepath.Join(root, "var/log/journal/0123456789abcdef0123456789abcdef")
	unzipped, err := gzip.NewReader(bytes.NewReader(journal))
	kit.Must(t, err)
	text, err := io.ReadAll(unzipped)
	kit.Must(t, err, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "system.journal"), text, 0o600))
	s := &Systemd{Name: "etcd.service", Root: root}
	for run, want := range map[string]string{
		"11111111111111111111111111111111": "discovery failed: an old reason",
		"22222222222222222222222222222222": "discovery failed: member 3d has already been bootstrapped",
		"33333333333333333333333333333333": "",
	} {
		if got := s.lastError(t.Context(), run); got != want {
			t.Errorf("run %s: %q, want %q", run, got, want)
		}
	}
}

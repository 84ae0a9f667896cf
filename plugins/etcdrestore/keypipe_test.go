package etcdrestore_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// pipeWith returns the path of a pipe with a text, as a shell's <(…) does.
func pipeWith(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	kit.Must(t, err)
	t.Cleanup(func() { r.Close() })
	_, err = w.WriteString(text)
	kit.Must(t, err, w.Close())
	return fmt.Sprint("/dev/fd/", r.Fd())
}

// TestKeyFromPipe runs commands that open an archive several times, with a key that can only be read once.
//
// Not parallel: it changes the directory and the environment.
func TestKeyFromPipe(t *testing.T) {
	k := newKeyed(t)
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "missing"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	pki, err := os.ReadFile(k.pki)
	kit.Must(t, err)

	for _, line := range []string{
		"diff DIR@2026-12-18T14:00 DIR", "archive copy DIR out", "x archive copy DIR out --keep 1d", "x verify DIR",
		"archive get-pki " + pipeWith(t, string(pki)) + " out",
	} {
		if got := k.run(t, line+" --archive-key "+pipeWith(t, k.key.ReadingText()), nil); strings.Contains(got, "error:") {
			t.Errorf("%s: %s", line, got)
		}
	}
}

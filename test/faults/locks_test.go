//go:build linux

package faults

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/test/kit"
	"github.com/etcd-restore/etcd-restore/test/syscalls"
)

// noLocks lets all locks fail, as on NFS without its lock service.
func noLocks() syscalls.Fault {
	return syscalls.Fault{Site: syscalls.Site{Name: "flock"}, Errno: unix.ENOLCK}
}

// TestWithoutLocks runs each command on a file system without locks. It either works, or names that cause with a
// hint. It must not panic, blame another process or leave a partial file.
func TestWithoutLocks(t *testing.T) {
	t.Parallel()
	f := noLocks()
	for name, c := range commands(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := run(t, c.prepare(t), c.args, &f)
			if wrong := r.judge(f); wrong != "" {
				t.Errorf("%s (code %d)\n%s", wrong, r.code, r.output)
			} else if left := r.partial(c.archives); r.code != 0 && (len(left) > 0 || !strings.Contains(r.errors, "local disk")) {
				t.Errorf("it leaves %v, or has no hint:\n%s", left, r.output)
			}
		})
	}
}

// TestRunsWithoutLocks checks that an interrupted run does not count as running because its lock cannot be tested.
func TestRunsWithoutLocks(t *testing.T) {
	t.Parallel()
	runs := filepath.Join(t.TempDir(), "runs")
	kit.Must(t, os.CopyFS(runs, os.DirFS("../released/testdata/runs")))
	args, f := []string{kubectl, "node", "runs", "--state-dir", runs, "-o", "json"}, noLocks()
	want, got := run(t, t.TempDir(), args, nil), run(t, t.TempDir(), args, &f)
	if want.code != 0 || got.output != want.output {
		t.Errorf("without locks:\n%s\nwith locks:\n%s", got.output, want.output)
	}
}

//go:build e2e

package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// earlyStop is the first release that stops a cluster which is down while it stages the data.
const earlyStop = "4825de57"

// The current program can complete or roll back a restore that a released program has begun, and can revert
// a restore that it has completed. Users have all of these versions.
func TestReleased(t *testing.T) {
	s := setUp(t, lab.Options{})
	for _, commit := range []string{"f50dec0", "3a8b26a", "95c4ab2", "3f6362ad", "3958cf95", "ccf756a0", "a80fa6fc", earlyStop} {
		t.Run(commit, func(t *testing.T) { s.testReleased(t, commit) })
	}
}

func (s *scene) testReleased(t *testing.T, commit string) {
	s.node.Write(t, "/opt/bin/released", buildReleased(t, commit, plugin), 0o755)
	old := func(mode string) []string {
		if commit == earlyStop {
			return append([]string{"released", "node"}, append(stoppingFirst(), "--data-dir-mode="+mode)...)
		}
		return []string{"released", "node", "run", snapshot, "--yes", "--data-dir-mode=" + mode} // the oldest releases lack "node restore"
	}
	kill := func(t *testing.T, line, mode string) {
		s.save(t)
		if r, reached := s.node.RunUntil(t, line, old(mode)...); !reached {
			t.Fatalf("the restore was not killed, but ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
	}

	if commit == earlyStop {
		kill(t, "done:stage/halt", "manifest")
		s.resume(t)
	}

	kill(t, "intent:start/", "manifest")
	s.resume(t)

	kill(t, "done:cutover/", "swap")
	s.rollback(t)

	s.save(t)
	requireCode(t, done, s.node.Run(t, old("swap")...))
	s.requireRestored(t)
	runs := s.node.Runs(t)
	requireCode(t, done, s.run(t, "rollback", runs[len(runs)-1], "--to-old-data", "--yes"))
	s.wait(t, 2*time.Minute)
	s.eventually(t, func(ctx context.Context) error { return s.informer.Check(ctx, after()) })
}

// buildReleased builds a released version of a program from the history in this clone.
func buildReleased(t *testing.T, commit, program string) []byte {
	t.Helper()
	dir := t.TempDir()
	if err := exec.CommandContext(t.Context(), "git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Fatalf("commit %s, which was released, is not in this clone. Fetch the whole history: git fetch --unshallow", commit)
	}
	build := exec.CommandContext(t.Context(), "sh", "-ec", `
		git -C ../.. archive --output "$0/source.tar" "$1"
		tar -x -f "$0/source.tar" -C "$0"
		CGO_ENABLED=0 go build -C "$0" -trimpath -ldflags '-s -w' -o released "./cmd/$2"`, dir, commit, program)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	text, err := os.ReadFile(filepath.Join(dir, "released"))
	kit.Must(t, err)
	return text
}

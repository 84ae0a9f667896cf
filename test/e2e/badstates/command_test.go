//go:build e2e

package badstates

import (
	"context"
	"crypto/sha256"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
)

// commandTimeout is longer than the waits of a command that works.
const commandTimeout = 3 * time.Minute

// workDir returns an empty directory on the host's disk, which the workstation can use, too.
func (s *scene) workDir(t *testing.T) string {
	dir, err := os.MkdirTemp(filepath.Join(s.host.Disk, "root"), "cell")
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, os.RemoveAll(dir)) })
	return dir
}

// command returns a command line of a table as a process in a directory from workDir. The commands below "node" run on the
// host, those with $API next to the API server, and all others on the workstation.
func (s *scene) command(ctx context.Context, t *testing.T, dir, line string) *exec.Cmd {
	hostDir := strings.TrimPrefix(dir, s.host.Disk)
	variables := map[string]string{
		"SSH":     "--ssh cp1 --ssh-config " + filepath.Join(s.Home, machinetest.SSHConfig),
		"ETCD":    "--endpoints " + s.endpoint(),
		"API":     "--kubeconfig " + s.api.Kubeconfig,
		"HOST":    "cp1:" + hostDir,
		"URL":     s.endpoint(),
		"DATA":    s.host.DataDir(),
		"PROGRAM": etcdtest.Binary(t, etcdtest.V37, "etcd"),
	}
	args := strings.Fields(os.Expand(line, func(name string) string { return variables[name] }))
	programs := map[string]string{"x": snapshotX, "k": plugin}
	args[0] = filepath.Join(s.programs, programs[args[0]])

	var cmd *exec.Cmd
	switch {
	case args[1] == "node":
		return s.host.Command(append([]string{"env", "--chdir", hostDir, s.onHost}, args[1:]...)...)
	case strings.Contains(line, "$API"):
		cmd = exec.CommandContext(ctx, args[0], args[1:]...)
	default:
		cmd = s.Command(ctx, args...)
	}
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "KUBECONFIG=" + os.DevNull, "AWS_EC2_METADATA_DISABLED=true"}
	cmd.WaitDelay = time.Second
	return cmd
}

// run runs a command line of a table, and returns its exit code and its output.
func (s *scene) run(t *testing.T, dir, line string) (code int, output string) {
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	cmd := s.command(ctx, t, dir, line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// checkCell runs a row in a directory with copies of the inputs, which are paths by their names in that directory.
// A command that fails must not change or delete a file of the inputs.
func (s *scene) checkCell(t *testing.T, r row, column state, inputs map[string]string) {
	dir := s.workDir(t)
	for name, path := range inputs {
		clone(t, path, filepath.Join(dir, name))
	}
	before := digests(t, dir)

	code, output := s.run(t, dir, r.line)
	if r.accepted != nil && r.accepted.MatchString(strings.Join(strings.Fields(output), " ")) {
		code = 0
	}
	if want := r.codes[column]; code != want {
		t.Errorf("%s: %s: exit code %d, want %d\n%s", column, r.line, code, want, output)
	}
	if code == 0 {
		return
	}

	after := digests(t, dir)
	for name, digest := range before {
		if digest != after[name] {
			t.Errorf("%s: %s has failed, but has changed %s", column, r.line, name)
		}
	}
}

// digests returns the SHA-256 of each file below a directory.
func digests(t *testing.T, dir string) map[string][sha256.Size]byte {
	all := map[string][sha256.Size]byte{}
	files := os.DirFS(dir)
	kit.Must(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		all[name] = sha256.Sum256(content)
		return err
	}))
	return all
}

package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// The steps of each distribution are numbered lines in a safe order, and say that they were not run.
func TestSteps(t *testing.T) {
	t.Parallel()
	rancher := func(stop string) []string {
		return []string{
			"--bump-revision", "systemctl cat", "the one without server", "empty cluster", "/token", "rotation of the token", stop,
			"--cluster-reset-restore-path=$PWD/safe.db --etcd-s3=false ARGUMENTS", "start the first server", "other servers only", "one at a time",
		}
	}
	order := map[string][]string{
		"k3s":                  rancher("systemctl stop k3s"),
		"RKE2":                 rancher("rke2-killall.sh"),
		"k0s":                  {"k0s stop", "k0s restore", "k0s token create", "empty cluster"},
		"MicroK8s":             {"only works with dqlite", "dbctl restore"},
		"Canonical Kubernetes": {"--bump-revision", "snap stop", "mv ", "snapshot restore", "snap start"},
		"Talos":                {"--bump-revision", "machinetype", "erases", " reset ", "Preparing", "--recover-from"},
		"OpenShift":            {"same patch release", "disable-etcd.sh", "cluster-restore.sh", "true", "wait-for-stable-cluster", "null"},
		"kOps":                 {"list-backups", "main restore-backup", "events restore-backup", "restart"},
	}
	for _, d := range Distributions() {
		lines := strings.Split(d.Restore(), "\n")
		if !strings.Contains(lines[0], "are not tested") || !strings.HasSuffix(lines[len(lines)-1], d.Docs) || len(order[d.Name]) == 0 {
			t.Errorf("%s:\n%s", d.Name, d.Restore())
		}
		for _, text := range order[d.Name] {
			at := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) })
			if at < 0 {
				t.Fatalf("%s has no line with %q in its place:\n%s", d.Name, text, d.Restore())
			}
			lines = lines[at+1:]
		}
	}
}

// The commands that copy and move files work as printed, also a second time. They keep the local snapshots in place, and
// overwrite nothing.
func TestStepsMoveFiles(t *testing.T) {
	t.Parallel()
	need.Linux(t)
	root := t.TempDir()
	dir := root + "/var/lib/rancher/k3s/server/"
	for range 2 {
		for _, file := range []string{"token", "tls/ca.key", "cred/passwd", "db/etcd/config", "db/snapshots/a"} {
			kit.Must(t, os.MkdirAll(filepath.Dir(dir+file), 0o700), os.WriteFile(dir+file, nil, 0o600))
		}
		for _, step := range k3s() {
			if _, command, _ := strings.Cut(step, ": "); strings.HasPrefix(command, "cp ") || strings.HasPrefix(command, "mv ") {
				if out, err := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(command, " /var/", " "+root+"/var/")).CombinedOutput(); err != nil {
					t.Fatalf("%s: %v: %s", command, err, out)
				}
			}
		}
	}
	for pattern, want := range map[string]int{
		"db/etcd": 0, "tls": 0, "cred": 0, "token": 1, "db/snapshots/a": 1, "old.*/etcd/config": 2, "old.*/tls/ca.key": 2, "keys.*/token": 2, "keys.*/cred/passwd": 2,
	} {
		if found, err := filepath.Glob(dir + pattern); err != nil || len(found) != want {
			t.Errorf("%s: %q, %v", pattern, found, err)
		}
	}
}

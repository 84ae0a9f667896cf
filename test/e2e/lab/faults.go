package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// SpoilData destroys etcd's data while the control plane is stopped, like a broken disk: the database
// contains random bytes, and the log is missing. Afterwards the kubelet tries to start etcd, which crashes.
func (n *Node) SpoilData(t etcdtest.T) {
	t.Helper()
	n.damageData(t, func() {})
}

// LoseData is like SpoilData, but also waits until etcd has crashed that many times.
func (n *Node) LoseData(t etcdtest.T, crashes int) {
	t.Helper()
	var wait func(int)
	n.damageData(t, func() { wait = n.crashes(t, "etcd") })
	// The first start also counts as a new container.
	wait(crashes + 1)
}

func (n *Node) damageData(t etcdtest.T, stopped func()) {
	t.Helper()
	dir := n.dataDir(t)
	n.StopControlPlane(t)
	n.Shell(t, `test -f "$1"/member/snap/db && rm -rf "$1"/member/wal && head -c 1M /dev/urandom >"$1"/member/snap/db`, dir)
	stopped()
	n.StartControlPlane(t)
}

// dataDir returns etcd's data directory from the manifest, because a restore may have changed it.
func (n *Node) dataDir(t etcdtest.T) string {
	t.Helper()
	if n.lab.options.Units { // restores of a systemd service exchange the content of the directory
		return n.lab.DataDir()
	}
	return strings.TrimSpace(n.Must(t, "awk", `$1 == "path:" { path = $2 } $1 == "name:" && $2 == "etcd-data" { dir = path } END { print dir }`, "/etc/kubernetes/manifests/etcd.yaml"))
}

// CrashLoop adds an unknown flag to etcd's manifest, and waits until etcd has crashed that many times. Then
// the API server crashes, too, because it needs etcd.
func (n *Node) CrashLoop(t etcdtest.T, times int) {
	t.Helper()
	wait := n.crashes(t, "etcd")
	n.EditManifest(t, "etcd.yaml", func(text string) string {
		return strings.Replace(text, "    - etcd\n", "    - etcd\n    - --no-such-flag=1\n", 1)
	})
	wait(times)
}

// crashes returns a function that waits until the container has been started that many times since the call
// of crashes, in the same pod or in a new one.
func (n *Node) crashes(t etcdtest.T, container string) (wait func(times int)) {
	t.Helper()
	before, err := n.starts(container)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return func(times int) {
		t.Helper()
		// The back-off between the starts begins with 10 s and doubles each time.
		err := Eventually(t.Context(), limit, func(context.Context) error {
			now, err := n.starts(container)
			highest := 0
			for pod, count := range now {
				highest = max(highest, count-before[pod])
			}
			if err == nil && highest < times {
				err = fmt.Errorf("%s crashed %d times, want %d", container, highest, times)
			}
			return err
		})
		if err != nil {
			t.Fatalf("%v", err)
		}
	}
}

// starts returns the number of the newest log of a container, for each pod that has one. The kubelet
// numbers the logs from 0 and deletes old ones.
func (n *Node) starts(container string) (map[string]int, error) {
	logs, err := filepath.Glob(filepath.Join(n.Disk("/var/log/pods"), "*", container, "*.log"))
	count := map[string]int{}
	for _, log := range logs {
		number, _ := strconv.Atoi(strings.TrimSuffix(filepath.Base(log), ".log"))
		pod := filepath.Dir(log)
		count[pod] = max(count[pod], number)
	}
	return count, err
}

// BreakImage changes the image in etcd's manifest to an image that the node does not have and cannot pull.
func BreakImage(manifest string) string {
	lines := strings.SplitAfter(manifest, "\n")
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimSpace(line), "image:") {
			lines[i] = strings.TrimRight(line, "\n") + "-nowhere\n"
		}
	}
	return strings.Join(lines, "")
}

// Comment adds comments, blank lines and unusual spaces to a manifest without changing its meaning.
func Comment(manifest string) string {
	text := "# Kept by the platform team. Ask before you change it.\n" + manifest
	text = strings.Replace(text, "spec:\n", "spec: # see the runbook\n\n", 1)
	text = strings.Replace(text, "  volumes:\n", "  # two of them\n  volumes:\n\n", 1)
	return strings.Replace(text, "    - etcd\n", "    - etcd # the program\n", 1)
}

// CRLF replaces all line ends by CRLF, like on Windows.
func CRLF(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

// FillDisk fills the file system of path until only that many bytes are free. Room frees the space again.
func (n *Node) FillDisk(t etcdtest.T, path string, leave int64) {
	t.Helper()
	n.Shell(t, `free=$(df --output=avail -B1 "$1" | tail -n 1); (( free > $2 ))
		fallocate -l $(( free - $2 )) "$1"/ballast`, path, strconv.FormatInt(leave, 10))
}

// Room deletes the file that FillDisk wrote.
func (n *Node) Room(t etcdtest.T, path string) {
	t.Helper()
	n.Must(t, "rm", "-f", path+"/ballast")
}

// OwnDisk moves etcd's data to a separate file system of that size, which is mounted at /var/lib/etcd. It
// reboots the node.
func (n *Node) OwnDisk(t etcdtest.T, size string) {
	t.Helper()
	const data = "/var/lib/etcd"
	n.StopControlPlane(t)
	n.PowerOff(t)
	image := filepath.Join(n.lab.dir, "nodes", n.Name, "etcd.img")
	for _, args := range [][]string{
		{"truncate", "-s", size, image + ".part"},
		{"mkfs.ext4", "-q", "-m", "0", "-d", n.Disk(data), image + ".part"}, // with the current content of the data directory
		{"mv", image + ".part", image},
	} {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.WaitDelay = time.Minute
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	if err := os.RemoveAll(filepath.Join(n.Disk(data), "member")); err != nil {
		t.Fatalf("%v", err)
	}
	n.PowerOn(t)
	n.Must(t, "mountpoint", data)
	n.Must(t, "chmod", "700", data)
	n.StartControlPlane(t)
}

// Reset removes a node from its cluster. It does not inform the other nodes, and keeps etcd's data.
func (n *Node) Reset(t etcdtest.T) {
	t.Helper()
	n.Must(t, "kubeadm", "reset", "--force", "--skip-phases=remove-etcd-member")
}

// InstallAnew resets the node to a machine that has never been in a cluster.
func (n *Node) InstallAnew(t etcdtest.T) {
	t.Helper()
	n.Reset(t)
	n.Shell(t, `pkill -x kubelet || true # it would mount volumes again
		until awk '$2 ~ "^/var/lib/kubelet/" { print $2 }' /proc/mounts | xargs -r umount &&
			rm -rf /etc/kubernetes/* /var/lib/kubelet/* /var/lib/etcd*; do sleep 0.2; done
		pkill -x kubelet || true
		until [ -z "$(crictl pods -q)" ]; do # on a busy machine, the runtime may lose track of a container that runs
			crictl rmp -fa || ctr -n k8s.io tasks ls -q | xargs -r -n 1 ctr -n k8s.io tasks kill -s SIGKILL || true
		done`)
}

// Stray copies etcd's manifest inside the kubelet's directory, like a user who makes a backup before
// editing it.
func (n *Node) Stray(t etcdtest.T, name string) {
	t.Helper()
	n.Write(t, filepath.Join(ManifestDir, name), n.Read(t, ManifestDir+"/etcd.yaml"), 0o600)
}

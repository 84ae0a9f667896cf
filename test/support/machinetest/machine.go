package machinetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// Machine is a host of etcd, made of namespaces, with its own systemd.
type Machine struct {
	Name, Address string
	Disk          string // has the directories that the machine can change

	Flags        map[string]string // of etcd, by their names without dashes
	RestartAfter time.Duration     // etcd starts again that long after each exit, as under a kubelet; 0: never

	t         etcdtest.T
	cluster   *Cluster
	network   network
	init      string      // process ID of its systemd; "" while it is off
	parent    *os.Process // of its systemd, which ends with it
	group     string      // control group of its last boot
	destroyed bool
}

func (m *Machine) write(path, text string) {
	path = filepath.Join(m.Disk, path)
	must(m.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(m.t, os.WriteFile(path, []byte(text), 0o644))
}

// installSystem writes the files for systemd, its journal and sshd, and copies more files to /etc.
func (m *Machine) installSystem(more ...string) {
	for name, text := range map[string]string{
		"sysinit.target":           "Wants=systemd-journald.service\nAfter=systemd-journald.service\n",
		"basic.target":             "",
		"multi-user.target":        "Wants=sysinit.target sshd.service\n",
		"shutdown.target":          "",
		"systemd-journald.service": "[Service]\nType=notify\nExecStart=/lib/systemd/systemd-journald\nStandardOutput=null\n",
		"sshd.service":             "After=sysinit.target\n[Service]\nExecStart=/usr/sbin/sshd -D\n",
	} {
		m.write("etc/systemd/system/"+name, "[Unit]\nDefaultDependencies=no\n"+text)
	}
	m.write("etc/systemd/journald.conf", "[Journal]\nStorage=persistent\nReadKMsg=no\nAudit=\nForwardToWall=no\nCompress=no\n")
	m.write("etc/passwd", "root:*:0:0::/root:/bin/sh\nsshd:*:99:99::/run/sshd:/bin/false\n")
	m.write("etc/group", "root:x:0:\n")
	m.write("etc/hosts", "127.0.0.1 localhost\n"+m.Address+" "+m.Name+"\n")
	m.write("etc/ssh/sshd_config", "HostKey /etc/ssh/key\nAuthorizedKeysFile /etc/key.pub\nStrictModes no\nUsePAM no\nKexAlgorithms curve25519-sha256\n")
	newKey(m.t, filepath.Join(m.Disk, "etc/ssh/key"))
	Output(m.t, exec.Command("cp", append([]string{"-at", filepath.Join(m.Disk, "etc"), "/etc/ld.so.cache", "/etc/alternatives"}, more...)...))
}

// bootScript runs in the new namespaces. Its arguments are the name, the disk, and the directory of etcd's programs.
const bootScript = `
mount -t proc proc /proc
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount --bind -o ro "$3" /usr/local/bin
for dir in etc var/lib var/log root; do mkdir -p "$2/$dir"; mount --bind "$2/$dir" "/$dir"; done
for dir in /run /tmp; do mount -t tmpfs tmpfs $dir; done
mount -o remount,bind,ro /
mkdir -p /run/sshd /run/systemd/journal
touch /run/systemd/journal/flushed # the journal is on the disk from its first line
hostname "$1"
cd /
exec env -i container=test SYSTEMD_UNIT_PATH=/run/systemd/transient:/etc/systemd/system /lib/systemd/systemd --unit=multi-user.target --show-status=false`

// boot starts the machine, and waits for its sshd.
func (m *Machine) boot() {
	m.group = m.controlGroup()
	cmd := exec.Command("sh", "-euc", `echo $$ >"$0/cgroup.procs"; exec "$@"`, m.group, "nsenter", "--net="+m.network.path(),
		"unshare", "--fork", "--kill-child", "--pid", "--mount", "--uts", "--ipc", "--cgroup", "sh", "-euc", bootScript, "boot", m.Name, m.Disk, m.cluster.programs)
	cmd.Stderr = os.Stderr
	etcdtest.Background(m.t, cmd)
	kubetest.Await(m.t, func() error {
		conn, err := m.cluster.Dial(m.t.Context(), m.Address+":22")
		if err != nil {
			return fmt.Errorf("%s does not boot: %w", m.Name, err)
		}
		return conn.Close()
	})
	m.parent = cmd.Process
	m.init = strings.TrimSpace(string(Output(m.t, exec.Command("pgrep", "-P", fmt.Sprint(cmd.Process.Pid)))))
}

// IsOn reports whether the machine runs.
func (m *Machine) IsOn() bool { return m.init != "" }

// PowerOff kills all processes of the machine, if it is on. Unlike a real power failure, this loses no written data.
func (m *Machine) PowerOff() {
	if !m.IsOn() {
		return
	}
	must(m.t, m.parent.Kill())
	kubetest.Await(m.t, func() error {
		events, err := os.ReadFile(filepath.Join(m.group, "cgroup.events"))
		if strings.Contains(string(events), "populated 1") {
			return fmt.Errorf("%s still has processes", m.Name)
		}
		return err
	})
	m.init = ""
	m.cluster.changeUnreachable("add", m)
}

// PowerOn boots the machine, unless it is on or destroyed.
func (m *Machine) PowerOn() {
	if m.IsOn() || m.destroyed {
		return
	}
	m.cluster.changeUnreachable("delete", m)
	m.boot()
}

// Destroy powers the machine off permanently, and deletes its data.
func (m *Machine) Destroy() {
	m.PowerOff()
	m.destroyed = true
	must(m.t, os.RemoveAll(filepath.Join(m.Disk, "var/lib")))
}

// IsDestroyed reports whether the machine was destroyed.
func (m *Machine) IsDestroyed() bool { return m.destroyed }

// controlGroup creates a control group for the machine, below that of this process.
func (m *Machine) controlGroup() string {
	mount := Output(m.t, exec.Command("findmnt", "--first-only", "--noheadings", "--types", "cgroup2", "--output", "TARGET"))
	groups, err := os.ReadFile("/proc/self/cgroup")
	must(m.t, err)
	_, own, _ := strings.Cut(string(groups), "0::")
	group, err := os.MkdirTemp(filepath.Join(strings.TrimSpace(string(mount)), strings.TrimSpace(own)), "etcd-restore-")
	must(m.t, err)
	m.t.Cleanup(func() {
		kubetest.Await(m.t, func() error { return exec.Command("find", group, "-depth", "-type", "d", "-delete").Run() })
	})
	return group
}

// Command returns a command that runs on the machine.
func (m *Machine) Command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--target", m.init, "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup"}, args...)...)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
	return cmd
}

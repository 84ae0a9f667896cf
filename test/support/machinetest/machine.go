// Package machinetest runs hosts of etcd with a real systemd and sshd, without Kubernetes. It needs root.
package machinetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// SSHConfig is the name of ssh's configuration in the laptop's home directory.
const SSHConfig = "ssh_config"

// Machine is a host of etcd, made of namespaces, with its own systemd. All machines share one network namespace, which
// has only a loopback interface.
type Machine struct {
	t             etcdtest.T
	Name, address string
	Disk          string // has the directories that the machine can change
	init          string // process ID of its systemd
}

// Start starts three members with the data of a snapshot, and writes a key and SSHConfig to home. Without a snapshot,
// they start empty. serve connects a port to the standard streams of new sshd processes.
func Start(t etcdtest.T, snapshot, home string, serve func(sshd func() *exec.Cmd) (port int)) (all []*Machine) {
	need.Root(t)
	need.Program(t, "openssl", "/usr/sbin/sshd", "/lib/systemd/systemd", "systemctl", "unshare", "nsenter", "findmnt", "ip", "pgrep")
	var members []string
	for n := 1; n <= 3; n++ {
		m := &Machine{t: t, Name: fmt.Sprint("cp", n), address: fmt.Sprint("127.0.0.1", n), Disk: t.TempDir()}
		all, members = append(all, m), append(members, m.Name+"="+m.peerURL())
	}
	key := filepath.Join(home, "key")
	newKey(t, key)
	config := fmt.Sprintf("HostName 127.0.0.1\nUser root\nIdentityFile %s\nIdentitiesOnly yes\nUserKnownHostsFile %s/known\nStrictHostKeyChecking accept-new\n", key, home)
	peer := filepath.Join(home, "peer")
	Output(t, exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "365", "-subj", "/CN=etcd", "-out", peer+".crt", "-keyout", peer+".key",
		"-addext", "subjectAltName=IP:127.0.0.1,IP:127.0.0.11,IP:127.0.0.12,IP:127.0.0.13"))
	programs := filepath.Dir(etcdtest.Binary(t, etcdtest.V37, "etcd"))
	for _, m := range all {
		m.installSystem(key+".pub", peer+".crt", peer+".key")
		m.installEtcd(programs, snapshot, strings.Join(members, ","))
		m.boot(programs, all[0])
		config += fmt.Sprintf("Host %s\nPort %d\n", m.Name, serve(func() *exec.Cmd { return m.Command("/usr/sbin/sshd", "-i") }))
	}
	must(t, os.WriteFile(filepath.Join(home, SSHConfig), []byte(config), 0o600))
	for _, m := range all {
		kubetest.Await(t, func() error { return m.Etcdctl("endpoint", "health").Run() })
	}
	return all
}

func newKey(t etcdtest.T, path string) {
	need.Program(t, "ssh-keygen")
	Output(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", path))
}

func (m *Machine) clientURL() string { return "http://" + m.address + ":2379" }
func (m *Machine) peerURL() string   { return "https://" + m.address + ":2380" }

func (m *Machine) write(path, text string) {
	path = filepath.Join(m.Disk, path)
	must(m.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(m.t, os.WriteFile(path, []byte(text), 0o644))
}

// installSystem writes the files for systemd and sshd, and copies more files to /etc.
func (m *Machine) installSystem(more ...string) {
	for _, target := range []string{"sysinit", "basic", "multi-user", "shutdown"} {
		m.write("etc/systemd/system/"+target+".target", "[Unit]\nDefaultDependencies=no\n")
	}
	m.write("etc/passwd", "root:*:0:0::/root:/bin/sh\nsshd:*:99:99::/run/sshd:/bin/false\n")
	m.write("etc/group", "root:x:0:\n")
	m.write("etc/hosts", "127.0.0.1 localhost\n"+m.address+" "+m.Name+"\n")
	m.write("etc/ssh/sshd_config", "HostKey /etc/ssh/key\nAuthorizedKeysFile /etc/key.pub\nStrictModes no\nUsePAM no\nKexAlgorithms curve25519-sha256\n")
	newKey(m.t, filepath.Join(m.Disk, "etc/ssh/key"))
	Output(m.t, exec.Command("cp", append([]string{"-at", filepath.Join(m.Disk, "etc"), "/etc/ld.so.cache", "/etc/alternatives"}, more...)...))
}

func (m *Machine) installEtcd(programs, snapshot, members string) {
	flags := []string{"--name=" + m.Name, "--initial-cluster=" + members, "--initial-advertise-peer-urls=" + m.peerURL()}
	if snapshot != "" {
		restore := append([]string{"snapshot", "restore", snapshot, "--data-dir", filepath.Join(m.Disk, "var/lib/etcd")}, flags...)
		Output(m.t, exec.Command(filepath.Join(programs, "etcdutl"), restore...))
	}
	flags = append(flags, "--data-dir=/var/lib/etcd", "--listen-peer-urls="+m.peerURL(), "--listen-client-urls="+m.clientURL(), "--advertise-client-urls="+m.clientURL(),
		"--peer-cert-file=/etc/peer.crt", "--peer-key-file=/etc/peer.key", "--peer-trusted-ca-file=/etc/peer.crt")
	m.write("etc/systemd/system/etcd.service", "[Service]\nExecStart=/usr/local/bin/etcd "+strings.Join(flags, " ")+"\n[Install]\nWantedBy=multi-user.target\n")
	Output(m.t, exec.Command("systemctl", "--root", m.Disk, "enable", "etcd"))
}

// bootScript runs in the new namespaces. Its arguments are the name, the disk, and the directory of etcd's programs.
const bootScript = `
mount -t proc proc /proc
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount --bind -o ro "$3" /usr/local/bin
for dir in etc var/lib var/log root; do mkdir -p "$2/$dir"; mount --bind "$2/$dir" "/$dir"; done
for dir in /run /tmp; do mount -t tmpfs tmpfs $dir; done
mount -o remount,bind,ro /
mkdir /run/sshd
hostname "$1"
ip link set lo up
cd /
exec env -i container=test SYSTEMD_UNIT_PATH=/run/systemd/transient:/etc/systemd/system /lib/systemd/systemd --unit=multi-user.target --show-status=false`

// boot starts the machine in the network of the first one.
func (m *Machine) boot(programs string, first *Machine) {
	network := []string{"unshare", "--net"}
	if m != first {
		network = []string{"nsenter", "--net", "--target", first.init}
	}
	cmd := exec.Command("sh", slices.Concat([]string{"-euc", `echo $$ >"$0/cgroup.procs"; exec "$@"`, m.controlGroup()}, network, []string{
		"unshare", "--fork", "--kill-child", "--pid", "--mount", "--uts", "--ipc", "--cgroup", "sh", "-euc", bootScript, "boot", m.Name, m.Disk, programs,
	})...)
	cmd.Stderr = os.Stderr
	etcdtest.Background(m.t, cmd)
	kubetest.Await(m.t, func() error {
		child, _ := exec.Command("pgrep", "-x", "-P", fmt.Sprint(cmd.Process.Pid), "systemd").Output()
		if m.init = strings.TrimSpace(string(child)); m.init == "" {
			return fmt.Errorf("systemd does not start on %s", m.Name)
		}
		return nil
	})
}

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

// Etcdctl returns a command for the member on the machine.
func (m *Machine) Etcdctl(args ...string) *exec.Cmd {
	return m.Command(append([]string{"etcdctl", "--endpoints", m.clientURL()}, args...)...)
}

// Output runs a program that must succeed.
func Output(t etcdtest.T, cmd *exec.Cmd) []byte {
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return out
}

func must(t etcdtest.T, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

// sshConfig is the name of ssh's configuration in the laptop's home directory.
const sshConfig = "ssh_config"

// machine is a host of etcd, made of namespaces, with its own systemd. All machines share one network namespace, which
// has only a loopback interface.
type machine struct {
	t             etcdtest.T
	name, address string
	disk          string // has the directories that the machine can change
	init          string // process ID of its systemd
}

// startMachines starts three members with the data of a snapshot, and writes a key and sshConfig to home.
func startMachines(t etcdtest.T, snapshot, home string, l *link) (all []*machine) {
	var members []string
	for n := 1; n <= 3; n++ {
		m := &machine{t: t, name: fmt.Sprint("cp", n), address: fmt.Sprint("127.0.0.1", n), disk: t.TempDir()}
		all, members = append(all, m), append(members, m.name+"="+m.peerURL())
	}
	key := filepath.Join(home, "key")
	newKey(t, key)
	config := fmt.Sprintf("HostName 127.0.0.1\nUser root\nIdentityFile %s\nIdentitiesOnly yes\nUserKnownHostsFile %s/known\nStrictHostKeyChecking accept-new\n", key, home)
	peer := filepath.Join(home, "peer")
	output(t, exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "365", "-subj", "/CN=etcd", "-out", peer+".crt", "-keyout", peer+".key",
		"-addext", "subjectAltName=IP:127.0.0.1,IP:127.0.0.11,IP:127.0.0.12,IP:127.0.0.13"))
	programs := filepath.Dir(etcdtest.Binary(t, etcdtest.V37, "etcd"))
	for _, m := range all {
		m.installSystem(key+".pub", peer+".crt", peer+".key")
		m.installEtcd(programs, snapshot, strings.Join(members, ","))
		m.boot(programs, all[0])
		config += fmt.Sprintf("Host %s\nPort %d\n", m.name, l.serve(t, func() *exec.Cmd { return m.command("/usr/sbin/sshd", "-i") }))
	}
	must(t, os.WriteFile(filepath.Join(home, sshConfig), []byte(config), 0o600))
	for _, m := range all {
		kubetest.Await(t, func() error { return m.command("etcdctl", "--endpoints", m.clientURL(), "endpoint", "health").Run() })
	}
	return all
}

func newKey(t etcdtest.T, path string) {
	output(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", path))
}

func (m *machine) clientURL() string { return "http://" + m.address + ":2379" }
func (m *machine) peerURL() string   { return "https://" + m.address + ":2380" }

func (m *machine) write(path, text string) {
	path = filepath.Join(m.disk, path)
	must(m.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(m.t, os.WriteFile(path, []byte(text), 0o644))
}

// installSystem writes the files for systemd and sshd, and copies more files to /etc.
func (m *machine) installSystem(more ...string) {
	for _, target := range []string{"sysinit", "basic", "multi-user", "shutdown"} {
		m.write("etc/systemd/system/"+target+".target", "[Unit]\nDefaultDependencies=no\n")
	}
	m.write("etc/passwd", "root:*:0:0::/root:/bin/sh\nsshd:*:99:99::/run/sshd:/bin/false\n")
	m.write("etc/group", "root:x:0:\n")
	m.write("etc/hosts", "127.0.0.1 localhost\n"+m.address+" "+m.name+"\n")
	m.write("etc/ssh/sshd_config", "HostKey /etc/ssh/key\nAuthorizedKeysFile /etc/key.pub\nStrictModes no\nUsePAM no\n")
	newKey(m.t, filepath.Join(m.disk, "etc/ssh/key"))
	output(m.t, exec.Command("cp", append([]string{"-at", filepath.Join(m.disk, "etc"), "/etc/ld.so.cache", "/etc/alternatives"}, more...)...))
}

func (m *machine) installEtcd(programs, snapshot, members string) {
	flags := []string{"--name=" + m.name, "--initial-cluster=" + members, "--initial-advertise-peer-urls=" + m.peerURL()}
	restore := append([]string{"snapshot", "restore", snapshot, "--data-dir", filepath.Join(m.disk, "var/lib/etcd")}, flags...)
	output(m.t, exec.Command(filepath.Join(programs, "etcdutl"), restore...))
	flags = append(flags, "--data-dir=/var/lib/etcd", "--listen-peer-urls="+m.peerURL(), "--listen-client-urls="+m.clientURL(), "--advertise-client-urls="+m.clientURL(),
		"--peer-cert-file=/etc/peer.crt", "--peer-key-file=/etc/peer.key", "--peer-trusted-ca-file=/etc/peer.crt")
	m.write("etc/systemd/system/etcd.service", "[Service]\nExecStart=/usr/local/bin/etcd "+strings.Join(flags, " ")+"\n[Install]\nWantedBy=multi-user.target\n")
	output(m.t, exec.Command("systemctl", "--root", m.disk, "enable", "etcd"))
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
exec env -i container=bench SYSTEMD_UNIT_PATH=/run/systemd/transient:/etc/systemd/system /lib/systemd/systemd --unit=multi-user.target --show-status=false`

// boot starts the machine in the network of the first one.
func (m *machine) boot(programs string, first *machine) {
	network := []string{"unshare", "--net"}
	if m != first {
		network = []string{"nsenter", "--net", "--target", first.init}
	}
	cmd := exec.Command("sh", slices.Concat([]string{"-euc", `echo $$ >"$0/cgroup.procs"; exec "$@"`, m.controlGroup()}, network, []string{
		"unshare", "--fork", "--kill-child", "--pid", "--mount", "--uts", "--ipc", "--cgroup", "sh", "-euc", bootScript, "boot", m.name, m.disk, programs,
	})...)
	cmd.Stderr = os.Stderr
	etcdtest.Background(m.t, cmd)
	kubetest.Await(m.t, func() error {
		child, _ := exec.Command("pgrep", "-x", "-P", fmt.Sprint(cmd.Process.Pid), "systemd").Output()
		if m.init = strings.TrimSpace(string(child)); m.init == "" {
			return fmt.Errorf("systemd does not start on %s", m.name)
		}
		return nil
	})
}

// controlGroup creates a control group for the machine, below that of this process.
func (m *machine) controlGroup() string {
	mount := output(m.t, exec.Command("findmnt", "--first-only", "--noheadings", "--types", "cgroup2", "--output", "TARGET"))
	groups, err := os.ReadFile("/proc/self/cgroup")
	must(m.t, err)
	_, own, _ := strings.Cut(string(groups), "0::")
	group := filepath.Join(strings.TrimSpace(string(mount)), strings.TrimSpace(own), filepath.Base(m.disk))
	must(m.t, os.Mkdir(group, 0o755))
	m.t.Cleanup(func() {
		kubetest.Await(m.t, func() error { return exec.Command("find", group, "-depth", "-type", "d", "-delete").Run() })
	})
	return group
}

// command returns a command that runs on the machine.
func (m *machine) command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--target", m.init, "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup"}, args...)...)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
	return cmd
}

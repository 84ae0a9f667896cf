// Package machinetest runs hosts of etcd with a real systemd and sshd, without Kubernetes. It needs root.
package machinetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// SSHConfig is the name of ssh's configuration in the workstation's home directory.
const SSHConfig = "ssh_config"

// Cluster is a workstation and the machines cp1, cp2 and so on, in a network of their own.
type Cluster struct {
	Machines []*Machine
	Home     string // of the workstation

	t        etcdtest.T
	network  network // of the workstation
	programs string  // directory of etcd's programs
}

// New boots up to nine machines that have no unit for etcd yet. It writes a key and SSHConfig to home, for [Cluster.Command].
func New(t etcdtest.T, size int, home string) *Cluster {
	need.Root(t)
	need.Program(t, "openssl", "/usr/sbin/sshd", "/lib/systemd/systemd", "systemctl", "journalctl", "unshare", "nsenter", "findmnt", "ip", "pgrep")
	c := &Cluster{t: t, Home: home, programs: filepath.Dir(etcdtest.Binary(t, etcdtest.V37, "etcd"))}
	addresses := "subjectAltName=IP:127.0.0.1"
	for n := 1; n <= size; n++ {
		m := &Machine{t: t, cluster: c, Name: fmt.Sprint("cp", n), Address: fmt.Sprint("127.0.0.1", n), Disk: t.TempDir()}
		m.Flags = m.defaultFlags()
		c.Machines = append(c.Machines, m)
		addresses += ",IP:" + m.Address
	}
	c.connect()
	key := filepath.Join(home, "key")
	newKey(t, key)
	peer := filepath.Join(home, "peer")
	Output(t, exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "365",
		"-subj", "/CN=etcd", "-out", peer+".crt", "-keyout", peer+".key", "-addext", addresses))
	for _, m := range c.Machines {
		m.installSystem(key+".pub", peer+".crt", peer+".key")
		m.boot()
	}
	c.configureSSH(func(m *Machine) string { return "HostName " + m.Address })
	return c
}

// Start starts three members with the data of a snapshot, and writes a key and SSHConfig to home, for an ssh of this
// process. Without a snapshot, they start empty. serve connects a port to the standard streams of new sshd processes.
func Start(t etcdtest.T, snapshot, home string, serve func(sshd func() *exec.Cmd) (port int)) []*Machine {
	c := New(t, 3, home)
	for _, m := range c.Machines {
		m.Flags["initial-cluster"] = InitialCluster(c.Machines...)
		if snapshot != "" {
			restore := []string{"snapshot", "restore", snapshot, "--data-dir", m.DataDir()}
			Output(t, exec.Command(filepath.Join(c.programs, "etcdutl"), append(restore, m.RestoreFlags(c.Machines...)...)...))
		}
		m.InstallEtcd()
		m.StartEtcd()
	}
	c.configureSSH(func(m *Machine) string {
		return fmt.Sprint("HostName 127.0.0.1\nPort ", serve(func() *exec.Cmd { return m.Command("/usr/sbin/sshd", "-i") }))
	})
	for _, m := range c.Machines {
		kubetest.Await(t, func() error { return m.Etcdctl("endpoint", "health").Run() })
	}
	return c.Machines
}

// configureSSH writes SSHConfig. route returns the settings that lead to a machine.
func (c *Cluster) configureSSH(route func(*Machine) string) {
	config := fmt.Sprintf("User root\nIdentityFile %s/key\nIdentitiesOnly yes\nUserKnownHostsFile %[1]s/known\nStrictHostKeyChecking accept-new\n", c.Home)
	for _, m := range c.Machines {
		config += fmt.Sprintf("Host %s %s\n%s\n", m.Name, m.Address, route(m))
	}
	must(c.t, os.WriteFile(filepath.Join(c.Home, SSHConfig), []byte(config), 0o600))
}

func newKey(t etcdtest.T, path string) {
	need.Program(t, "ssh-keygen")
	Output(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", path))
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

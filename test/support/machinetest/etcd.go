package machinetest

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// ClientAddress returns the address and port at which etcd serves clients, without TLS.
func (m *Machine) ClientAddress() string { return m.Address + ":2379" }

// PeerURL returns the URL at which etcd serves the other members.
func (m *Machine) PeerURL() string { return "https://" + m.Address + ":2380" }

func (m *Machine) clientURL() string { return "http://" + m.ClientAddress() }

// DataDir returns the path of etcd's data directory for this process.
func (m *Machine) DataDir() string { return filepath.Join(m.Disk, m.Flags["data-dir"]) }

// defaultFlags returns the flags for a cluster of this machine alone, as on kubeadm's first node.
func (m *Machine) defaultFlags() map[string]string {
	return map[string]string{
		"name":                        m.Name,
		"data-dir":                    "/var/lib/etcd",
		"initial-cluster":             InitialCluster(m),
		"initial-advertise-peer-urls": m.PeerURL(),
		"listen-peer-urls":            m.PeerURL(),
		"listen-client-urls":          m.clientURL(),
		"advertise-client-urls":       m.clientURL(),
		"peer-cert-file":              "/etc/peer.crt",
		"peer-key-file":               "/etc/peer.key",
		"peer-trusted-ca-file":        "/etc/peer.crt",
	}
}

// InitialCluster returns the value of --initial-cluster for these members.
func InitialCluster(members ...*Machine) string {
	var entries []string
	for _, m := range members {
		entries = append(entries, m.Name+"="+m.PeerURL())
	}
	return strings.Join(entries, ",")
}

// RestoreFlags returns the flags with which etcdutl restores the machine as one of these members.
func (m *Machine) RestoreFlags(members ...*Machine) []string {
	return []string{"--name=" + m.Name, "--initial-cluster=" + InitialCluster(members...), "--initial-advertise-peer-urls=" + m.PeerURL()}
}

// InstallEtcd writes and enables etcd's unit, with Flags and RestartAfter. They apply from the next start of etcd.
func (m *Machine) InstallEtcd() {
	service := "ExecStart=/usr/local/bin/etcd"
	for _, name := range slices.Sorted(maps.Keys(m.Flags)) {
		service += " --" + name + "=" + m.Flags[name]
	}
	if m.RestartAfter > 0 {
		service += fmt.Sprint("\nRestart=always\nRestartSec=", m.RestartAfter.Seconds())
	}
	m.write("etc/systemd/system/etcd.service", "[Unit]\nStartLimitIntervalSec=0\n[Service]\n"+service+"\n[Install]\nWantedBy=multi-user.target\n")
	Output(m.t, m.Command("systemctl", "enable", "etcd")) // it also reloads the unit
}

// JoinEtcd starts etcd as a new one of these members, which must have added it. As with kubeadm, the flags of the
// other members do not change.
func (m *Machine) JoinEtcd(members ...*Machine) {
	m.Flags["initial-cluster"] = InitialCluster(members...)
	m.Flags["initial-cluster-state"] = "existing"
	m.InstallEtcd()
	m.StartEtcd()
}

// StartEtcd starts etcd's unit, and does not wait until etcd serves.
func (m *Machine) StartEtcd() { Output(m.t, m.Command("systemctl", "start", "etcd")) }

// KillEtcd kills etcd if it runs, and stops its restarts.
func (m *Machine) KillEtcd() {
	Output(m.t, m.Command("sh", "-c", "systemctl kill --signal KILL etcd; systemctl stop etcd"))
}

// UnitState is the state of etcd's unit.
type UnitState string

// The states of etcd's unit.
const (
	Stopped UnitState = "stopped"
	Running UnitState = "running"
	Crashed UnitState = "crashed" // it waits for its next start
)

// EtcdState returns the state of etcd's unit.
func (m *Machine) EtcdState() UnitState {
	if !m.IsOn() {
		return Stopped
	}
	state := Output(m.t, m.Command("systemctl", "show", "--value", "--property", "ActiveState", "etcd"))
	switch strings.TrimSpace(string(state)) {
	case "active":
		return Running
	case "activating":
		return Crashed
	}
	return Stopped
}

// EtcdLog returns the last lines that etcd has logged, or why they cannot be read. The machine may be off.
func (m *Machine) EtcdLog(lines int) []byte {
	journal := filepath.Join(m.Disk, "var/log/journal")
	out, _ := exec.Command("journalctl", "--directory", journal, "--identifier=etcd", "--output=cat", "--lines", fmt.Sprint(lines)).CombinedOutput()
	return out
}

// Etcdctl returns a command for the member on the machine.
func (m *Machine) Etcdctl(args ...string) *exec.Cmd {
	return m.Command(append([]string{"etcdctl", "--endpoints", m.clientURL()}, args...)...)
}

package main

import (
	"bytes"
	_ "embed"
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

//go:embed workstation.sh
var workstationScript []byte

//go:embed node.sh
var nodeScript []byte

// installScript installs the script, configures crictl, and lets the first node log in to the other nodes.
func (c *cluster) installScript() {
	c.must(os.WriteFile(c.work.Path("workstation.sh"), workstationScript, 0o600))
	for _, n := range c.nodes {
		n.Write(c.t, "/opt/bin/node.sh", nodeScript, 0o755)
	}
	c.onEach(c.nodes, `echo 'runtime-endpoint: unix:///run/containerd/containerd.sock' >/etc/crictl.yaml
		echo 'timeout: 20' >>/etc/crictl.yaml`)
	const knownHosts = "/root/.ssh/known_hosts"
	keys, err := os.ReadFile(c.work.Path("known_hosts"))
	c.must(err)
	c.node.Write(c.t, knownHosts, keys, 0o600)
	config, err := os.ReadFile(c.work.Path("ssh_config"))
	c.must(err)
	config = bytes.ReplaceAll(config, []byte(c.work.Path("known_hosts")), []byte(knownHosts))
	c.node.Write(c.t, "/root/.ssh/config", config, 0o600)
}

// script returns a repair by a procedure of workstation.sh.
func script(procedure string, variant ...string) func(*cluster) {
	return func(c *cluster) {
		c.command("script", append([]string{"bash", "workstation.sh", procedure, c.members(c.nodes...)}, variant...))
	}
}

// runPeer runs the program of -peer on the workstation.
func runPeer(c *cluster) { c.command(sidePeer, []string{c.peer, c.members(c.nodes...)}) }

// members returns members in the form of etcd's flag --initial-cluster.
func (c *cluster) members(nodes ...*lab.Node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name+"=https://"+n.Address(c.t)+":2380")
	}
	return strings.Join(all, ",")
}

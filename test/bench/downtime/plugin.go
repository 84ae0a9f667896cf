package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/slowlink"
	"github.com/etcd-restore/etcd-restore/test/bench/timeline"
)

func overSSH(commands ...string) func(*cluster) {
	return func(c *cluster) { c.plugin(commands, c.work.SSH()) }
}

// overLink is overSSH with 80 ms and 20 Mbit/s, also to the API server.
func overLink(commands ...string) func(*cluster) {
	return func(c *cluster) {
		link := &slowlink.Link{RoundTrip: 80 * time.Millisecond, Megabits: 20}
		config := "Include " + c.work.Path("ssh_config") + "\n"
		for _, n := range c.nodes { // the first value of a setting counts
			address := n.Address(c.t)
			config = fmt.Sprintf("Host %s\nHostName 127.0.0.1\nPort %d\nHostKeyAlias %s\nHost *\n", n.Name, link.Forward(c.t, address+":22"), address) + config
		}
		if err := os.WriteFile(c.work.Path("slow"), []byte(config), 0o600); err != nil {
			c.t.Fatalf("%v", err)
		}
		server := fmt.Sprint("https://127.0.0.1:", link.Forward(c.t, c.balancer+":6443"))
		c.plugin(commands, append(c.work.SSH(), "--ssh-config", c.work.Path("slow"), "--server", server, "--tls-server-name", "kubernetes"))
		c.t.Logf("%d bytes have crossed the link", link.Bytes.Load())
	}
}

func throughPods(commands ...string) func(*cluster) {
	return func(c *cluster) { c.plugin(commands, nil) }
}

func restoreOnNode(c *cluster) {
	began := time.Now()
	output := c.node.Must(c.t, timeline.Command(pluginName, "node", "restore", snapshot, "--yes")...)
	c.parts = append(c.parts, part{name: "restore", took: time.Since(began), output: output})
	c.log(output)
}

// plugin runs commands of the plugin on the workstation, one after the other.
func (c *cluster) plugin(commands, flags []string) {
	for _, command := range commands {
		args := append(strings.Fields(command+" --progress plain"), flags...) // the log has the time of each step
		c.command(args[0], append([]string{pluginName}, args...))
	}
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/slowlink"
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
	c.part("run", func() { c.node.Must(c.t, pluginName, "node", "run", snapshot, "--yes") })
}

// withTimes runs its arguments, and prints the seconds since their start before each line of their output.
const withTimes = `set -o pipefail; begun=${EPOCHREALTIME/./}; "$@" 2>&1 | while IFS= read -r line; do
	ms=$(( (${EPOCHREALTIME/./} - begun) / 1000 )); printf '%3d.%03d %s\n' $((ms / 1000)) $((ms % 1000)) "$line"
done`

// plugin runs commands of the plugin on the workstation, one after the other.
func (c *cluster) plugin(commands, flags []string) {
	for _, command := range commands {
		args := append(strings.Fields(command+" --progress plain"), flags...) // the log has the time of each step
		c.part(args[0], func() {
			r := c.work.Must(c.t, append([]string{"bash", "-c", withTimes, "bash", pluginName}, args...)...)
			c.log("$ " + command + "\n" + r.Stdout)
		})
	}
}

// logReport adds the report of the last restore to the log.
func (c *cluster) logReport() {
	if c.logs != "" {
		c.log(c.work.Must(c.t, append([]string{pluginName, "report", "--no-check"}, c.work.SSH()...)...).Stdout)
	}
}

// log appends a text to the log of the current row.
func (c *cluster) log(text string) {
	if c.logs == "" {
		return
	}
	f, err := os.OpenFile(filepath.Join(c.logs, strings.ReplaceAll(c.row, "/", "-")+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		c.t.Fatalf("%v", err)
	}
	defer f.Close()
	fmt.Fprintln(f, text)
}

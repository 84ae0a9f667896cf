package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

func overSSH(commands ...string) func(*cluster) {
	return func(c *cluster) { c.plugin(commands, c.work.SSH()) }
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
		args := append(strings.Fields(command), flags...)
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
		c.work.Must(c.t, append([]string{pluginName, "cleanup"}, c.work.SSH()...)...) // the next row copies the program, too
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

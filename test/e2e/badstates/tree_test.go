//go:build e2e

package badstates

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
)

// exceptions returns the commands without a row, each with the reason.
func exceptions() map[string]string {
	all := map[string]string{}
	add := func(reason string, commands ...string) {
		for _, c := range commands {
			all[c] = reason
		}
	}
	add("it only prints text that is in the program",
		"x", "x help", "x version", "x completion", "x completion bash", "x completion fish", "x completion powershell", "x completion zsh",
		"k help", "k version", "k completion", "k completion bash", "k completion fish", "k completion kubectl", "k completion powershell", "k completion zsh",
		"k archive", "k node", "k node agent-pod")
	add("it is another name for status", "k")
	add("it only creates keys", "x archive keygen", "k archive keygen")
	add("it only changes the list of hosts, the paths of a node or the program's own files",
		"k hosts", "k fix-paths", "k node fix-paths", "k cleanup", "k archive remove")
	add("it works on the journal of a run, whose snapshot was judged when the run began",
		"k resume", "k node resume", "k rollback", "k node rollback", "k report", "k node runs", "k node follow", "k prune", "k node prune")
	add("it reads no state: the new member gets its data from the leader", "k rejoin", "k node rejoin", "k node join")
	add("it creates pods that run \"x archive\", and stores files that are not in etcd", "k archive install", "k archive keep-pki")
	add("it is the node's end of a connection, which the rows with --ssh use",
		"k node request", "k node receive", "k node send", "k node install", "k node leave", "k node hold", "k node idle", "k node peer-port",
		"k node directory", "k node agent-pod run", "k node agent-pod leave")
	return all
}

// TestTablesAreComplete checks that each command of both programs has either a row or an exception. Hidden commands count, too.
func TestTablesAreComplete(t *testing.T) {
	streams := snapshotx.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard}
	roots := map[string]*cobra.Command{"x": snapshotx.NewRoot(streams), "k": etcdrestore.NewRoot(streams)}

	hasRow := map[*cobra.Command]bool{}
	for _, name := range []string{storedTable, outageTable, runningTable, stoppedTable} {
		for _, r := range readTable(t, name).rows {
			words := strings.Fields(r.line)
			command, _, err := roots[words[0]].Find(words[1:])
			if err != nil {
				t.Errorf("%s: %s: %v", name, r.line, err)
			}
			hasRow[command] = true
		}
	}

	unused := exceptions()
	var visit func(path string, c *cobra.Command)
	visit = func(path string, c *cobra.Command) {
		reason, excepted := unused[path]
		delete(unused, path)
		switch {
		case !hasRow[c] && !excepted:
			t.Errorf("%s has no row: add one to a table in testdata, or add %q to exceptions", c.CommandPath(), path)
		case hasRow[c] && excepted:
			t.Errorf("%s has a row, so remove its exception: %s", c.CommandPath(), reason)
		}
		for _, sub := range c.Commands() {
			visit(path+" "+sub.Name(), sub)
		}
	}
	for path, root := range roots {
		visit(path, root)
	}
	for path := range unused {
		t.Errorf("%q has an exception, but is not a command", path)
	}
}

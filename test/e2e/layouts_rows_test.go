package e2e

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
)

// place is a set of columns of the table in layouts_table_test.go.
type place uint

// String returns the name of a single place.
func (p place) String() string {
	return map[place]string{
		stackedPods: "stacked through pods", stackedSSH: "stacked over ssh", stackedHost: "stacked on the node",
		hostsPods: "hosts through pods", hostsMixed: "hosts through pods and ssh", hostsSSH: "hosts over ssh",
		etcdHost: "hosts on the etcd host", apiHost: "hosts on the node",
		unitsPods: "units through pods", unitsSSH: "units over ssh", unitsHost: "units on the node",
		plainPods: "plain without flags", plainSSH: "plain over ssh", plainHost: "plain on the host",
	}[p]
}

// answer is the exit code of a command at some places, and a text in its output.
type answer struct {
	at   place
	code int
	has  string
}

func works(at place, has string) answer { return answer{at, 0, has} }

func ends(at place, code int, reason string) answer { return answer{at, code, reason} }

// effect is what a row has to do with the data of the cluster.
type effect int

const (
	restores      effect = iota + 1 // afterwards, the cluster has the data of snap.db
	returns                         // afterwards, it has the data from before the last restore
	followsChange                   // the data is changed right before the command
	archives                        // afterwards, ARCHIVE exists: if the command refuses, etcdctl-snapshot-x writes it
)

// row is a command line with its answers. The first answer for a place counts. At a place without an answer, the
// line is not entered.
type row struct {
	line    string
	answers []answer
	effect  effect
	noFlags bool // the line does not get the flag --ssh of the place
}

func enter(line string, answers ...answer) row { return row{line: line, answers: answers} }

func (r row) that(e effect) row {
	r.effect = e
	return r
}

func (r row) withoutFlags() row {
	r.noFlags = true
	return r
}

func (r row) answerAt(p place) (answer, bool) {
	for _, a := range r.answers {
		if a.at&p != 0 {
			return a, true
		}
	}
	return answer{}, false
}

func (r row) isDryRun() bool { return strings.Contains(r.line, "--dry-run") }

func commandTree() *cobra.Command {
	return etcdrestore.NewRoot(etcdrestore.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard})
}

// commandOf returns the command that a line runs.
func commandOf(t *testing.T, root *cobra.Command, line string) *cobra.Command {
	t.Helper()
	c, _, err := root.Find(strings.Fields(line))
	if err != nil || c.HasSubCommands() && line != "" {
		t.Fatalf("%q is not a command: %v", line, err)
	}
	return c
}

// TestEveryCommandHasRows checks that the tests TestLayouts... run every command at every place, with and without
// its flag --dry-run. It needs no cluster.
func TestEveryCommandHasRows(t *testing.T) {
	t.Parallel()
	type use struct {
		command *cobra.Command
		dryRun  bool
	}
	root, tried := commandTree(), map[use]place{}
	for _, line := range inPods() {
		tried[use{commandOf(t, root, line), false}] = anyHost
	}
	for _, r := range slices.Concat(beforeRestore(), archiving(), restoring(), onHosts(), whileStopped()) {
		for _, a := range r.answers {
			tried[use{commandOf(t, root, r.line), r.isDryRun()}] |= a.at
			if a.code != 0 && a.has == "" {
				t.Errorf("%q: an answer with the exit code %d needs its reason", r.line, a.code)
			}
		}
	}
	for todo := []*cobra.Command{root}; len(todo) > 0; todo = append(todo[1:], todo[0].Commands()...) {
		c, need := todo[0], anyWorkstation
		if c.HasSubCommands() && c != root {
			continue
		}
		if strings.Contains(c.CommandPath(), " node ") {
			need = anyHost
		}
		for u, flag := range map[use]string{{c, false}: "", {c, true}: " --dry-run"} {
			if missing := need &^ tried[u]; missing != 0 && (!u.dryRun || c.Flags().Lookup("dry-run") != nil) {
				t.Errorf("add %q to layouts_table_test.go: it has no answer for %q", c.CommandPath()+flag, missing&-missing)
			}
		}
	}
}

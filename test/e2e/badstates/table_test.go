//go:build e2e

package badstates

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// state is the name of a column.
type state string

// row is a command line with its exit code for each state.
type row struct {
	line  string
	codes map[state]int

	// accepted matches the output, in one line, of a command that has accepted the state, and then fails because the host
	// has no control plane or the workstation no terminal. That counts as the exit code 0. It is nil for other commands.
	accepted *regexp.Regexp
}

// table is the content of a file in testdata.
type table struct {
	states []state
	rows   []row
}

// The files in testdata.
const (
	storedTable  = "stored.txt"
	outageTable  = "outage.txt"
	runningTable = "running.txt"
	stoppedTable = "stopped.txt"
)

// readTable reads a table. Its first line names the states. Each further line has an exit code for each state, the command
// line, and optionally "=>" and the pattern for row.accepted. Empty lines and those that begin with # are ignored.
func readTable(t *testing.T, name string) (all table) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	kit.Must(t, err)

	for line := range strings.Lines(string(text)) {
		switch {
		case strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#"):
		case all.states == nil:
			for name := range strings.FieldsSeq(line) {
				all.states = append(all.states, state(name))
			}
		default:
			all.rows = append(all.rows, parseRow(t, line, all.states))
		}
	}
	return all
}

func parseRow(t *testing.T, line string, states []state) row {
	t.Helper()
	cells, pattern, hasPattern := strings.Cut(line, "=>")
	words := strings.Fields(cells)
	r := row{codes: map[state]int{}}
	if hasPattern {
		r.accepted = regexp.MustCompile(strings.TrimSpace(pattern))
	}
	for i, s := range states {
		code, err := strconv.Atoi(words[i])
		if err != nil {
			t.Fatalf("this row has no exit code for %s: %s", s, line)
		}
		r.codes[s] = code
	}
	r.line = strings.Join(words[len(states):], " ")
	return r
}

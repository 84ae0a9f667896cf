//go:build e2e

package e2e

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestTerminal checks what a user sees of a backup, a restore, the way back and a rejoin, on a terminal of 80x24.
func TestTerminal(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3})
	work := s.Workstation(t, programs())
	work.Must(t, "mkfifo", keyboard)
	const ssh = " --ssh cp1,cp2,cp3 --ssh-config ssh_config"
	requireData := func(t *testing.T, want map[string]string) {
		t.Helper()
		s.eventually(t, func(ctx context.Context) error { return s.informer.Check(ctx, want) })
	}

	s.saveWith(t, func() {
		r := startOnTerminal(t, work, program+"backup snap.db"+ssh).Wait(t)
		requireCode(t, done, r)
		requireText(t, lastScreen(t, r.Stdout), "Snapshot saved at snap.db")
	})
	kit.Must(t, s.objects.Set(t.Context(), "latest", "new"))
	newest := after()
	newest["latest"] = "new"

	t.Run("on a node", func(t *testing.T) {
		work.Must(t, "cp", "snap.db", s.node.Disk(snapshot))
		r := s.node.Run(t, "env", "-u", "KUBECONFIG", "HOME=/nonexistent", plugin, "restore", snapshot, "--yes")
		t.Logf("\n%s%s", r.Stderr, r.Stdout)
		requireCode(t, refused, r)
		requireText(t, r.Stderr, "using --local", "cp2", "cp3")
		s.requireManifests(t)
		requireData(t, newest)
	})
	var back string
	step(t, "restore", func(t *testing.T) {
		end := confirmOnTerminal(t, work, program+"restore snap.db"+ssh, "Restored: ", `removes (\d+ \S+, )*2 configmaps`, "--to-old-data")
		back = pasted(t, end, "--to-old-data")
		s.requireRestored(t)
	})
	step(t, "rollback", func(t *testing.T) {
		confirmOnTerminal(t, work, back, "Restored: ", `Restores: (\d+ \S+, )*2 configmaps`, "--to-old-data")
		requireData(t, newest)
	})
	step(t, "rejoin", func(t *testing.T) {
		s.Node(3).SpoilData(t)
		awaitStatus(t, work, work.SSH(), "rejoin cp3")
		confirmOnTerminal(t, work, program+"rejoin cp3"+ssh, "Rejoined: ", "Data loss: none")
		work.Shell(t, program+"check --wait 2m"+ssh) // compares the data of the members
		requireData(t, newest)
	})
}

// keyboard is the FIFO from which the terminal of a workstation reads.
const keyboard = "keyboard"

// startOnTerminal starts a command line in a pseudo-terminal.
func startOnTerminal(t *testing.T, work *lab.Workstation, line string) *lab.Process {
	t.Helper()
	t.Log("$", line)
	return work.Start(t, "bash", "-c", `TERM=xterm script -qefc "stty cols 80 rows 24; $1" /dev/null <>`+keyboard, "bash", line)
}

// confirmOnTerminal runs a command, checks that the screen matches the patterns at its question, and answers it. It returns
// the end of the output, which begins with title.
func confirmOnTerminal(t *testing.T, work *lab.Workstation, line, title string, patterns ...string) string {
	t.Helper()
	p := startOnTerminal(t, work, line)
	p.Until(t, "[y/N]")
	screen := strings.Join(strings.Fields(lastScreen(t, p.Said())), " ")
	for _, pattern := range append(patterns, "Data loss: ", "Downtime: about ", "Rollback: ") {
		if !regexp.MustCompile(pattern).MatchString(screen) {
			t.Errorf("the screen does not match %q at the question", pattern)
		}
	}
	kit.Must(t, os.WriteFile(work.Path(keyboard), []byte("y\n"), 0o600))
	r := p.Wait(t)
	requireCode(t, done, r)
	_, end, found := strings.Cut(lastScreen(t, r.Stdout), title)
	if !found || strings.Count(end, "\n") > 10 {
		t.Fatalf("%q is not in the last ten lines", title)
	}
	return title + end
}

// terminalCode matches an escape sequence, or one character.
var terminalCode = regexp.MustCompile(`(?s)\x1b\[(\d*)([A-Za-z])|.`)

// lastScreen logs and returns the 24 rows that a terminal shows after an output. Like a copy with the mouse, it joins the rows of
// a wrapped line.
func lastScreen(t *testing.T, output string) string {
	t.Helper()
	rows := make([][]string, 1)
	wrapped := map[int]bool{}
	var row, column int
	down := func(wraps bool) {
		wrapped[row] = wraps
		column = 0
		row++
		if row == len(rows) {
			rows = append(rows, nil)
		}
	}
	for _, code := range terminalCode.FindAllStringSubmatch(output, -1) {
		switch {
		case code[0] == "\r":
			column = 0
		case code[0] == "\n":
			down(false)
		case code[2] == "A":
			up, err := strconv.Atoi(code[1])
			kit.Must(t, err)
			row -= up
		case code[2] == "J":
			rows = rows[:row+1]
			fallthrough
		case code[2] == "K":
			rows[row] = rows[row][:column]
		case code[2] == "":
			if column == 80 {
				down(true)
			}
			rows[row] = slices.Replace(rows[row], column, min(column+1, len(rows[row])), code[0])
			column++
		}
	}
	var screen strings.Builder
	for i := max(0, len(rows)-24); i < len(rows); i++ {
		screen.WriteString(strings.Join(rows[i], ""))
		if !wrapped[i] && i < len(rows)-1 {
			screen.WriteByte('\n')
		}
	}
	t.Logf("\n%s", &screen)
	return screen.String()
}

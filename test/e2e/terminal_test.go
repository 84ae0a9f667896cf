//go:build e2e

package e2e

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/terminal"
)

// TestTerminal checks what a user sees of a backup, a restore, the way back and a rejoin, on a terminal of 80x24.
func TestTerminal(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3})
	work := s.Workstation(t, programs())
	const ssh = " --ssh cp1,cp2,cp3 --ssh-config ssh_config"
	requireData := func(t *testing.T, want map[string]string) {
		t.Helper()
		s.eventually(t, func(ctx context.Context) error { return s.informer.Check(ctx, want) })
	}

	s.saveWith(t, func() {
		r := work.StartOnTerminal(t, program+"backup snap.db"+ssh).Wait(t)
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

// confirmOnTerminal runs a command, checks that the screen matches the patterns at its question, and answers it. It returns
// the end of the output, which begins with title.
func confirmOnTerminal(t *testing.T, work *lab.Workstation, line, title string, patterns ...string) string {
	t.Helper()
	t.Log("$", line)
	p := work.StartOnTerminal(t, line)
	p.Until(t, "[y/N]")
	screen := unwrapped(lastScreen(t, p.Said()))
	for _, pattern := range append(patterns, "Data loss: ", "Downtime: about ", "Rollback: ") {
		if !regexp.MustCompile(pattern).MatchString(screen) {
			t.Errorf("the screen does not match %q at the question", pattern)
		}
	}
	p.Enter(t, "y")
	r := p.Wait(t)
	requireCode(t, done, r)
	_, end, found := strings.Cut(lastScreen(t, r.Stdout), title)
	if !found || strings.Count(end, "\n") > 10 {
		t.Fatalf("%q is not in the last ten lines", title)
	}
	return title + end
}

// lastScreen logs and returns the text that a terminal shows after an output.
func lastScreen(t *testing.T, output string) string {
	t.Helper()
	screen := terminal.Render(output).Visible().String()
	t.Logf("\n%s", screen)
	return screen
}

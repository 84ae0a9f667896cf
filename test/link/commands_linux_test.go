//go:build e2e

package link

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/outage"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// command is a command line with its result on a good link. RUN is the last restore.
type command struct {
	line          string
	says          string
	before, after func(*testing.T) // may be nil
}

func (s *scene) commands() []command {
	change := func(t *testing.T) {
		s.put(t, "new")
		for _, h := range s.hosts { // so that the snapshot has to travel
			kit.Must(t, os.RemoveAll(h.Disk+transport.Uploads))
		}
	}
	restore := func(t *testing.T) {
		change(t)
		s.must(t, "run etcd.db --yes")
	}
	restored := func(t *testing.T) {
		if s.run == "" {
			restore(t)
		}
	}
	lose := func(t *testing.T) {
		change(t)
		machinetest.Output(t, s.hosts[2].Command("sh", "-ec", "systemctl stop etcd; rm -r /var/lib/etcd/member"))
	}
	saved := func(t *testing.T) { kit.Must(t, os.Remove("saved.db")) }
	pruned := func(t *testing.T) {
		if text := s.must(t, "prune RUN"); strings.Contains(text, "removable") {
			t.Error(text)
		}
	}
	return []command{
		{"status", "HEALTHY: 3 of 3", nil, nil},
		{"save saved.db", "Snapshot saved", nil, saved},
		{"plan etcd.db", "Restore of ", nil, nil},
		{"ready etcd.db --accept store,machines,upgrade", "yes: loses", nil, nil},
		{"run etcd.db --yes", "Restored: ", change, s.serves("old")},
		{"run cp1:/root/etcd.db --yes", "Restored: ", change, s.serves("old")},
		{"check RUN --wait 1m", "checks passed", restored, nil},
		{"report", "| complete |", restored, nil},
		{"resume RUN", "Restored: ", restored, nil},
		{"rollback RUN --to-old-data --yes", "Restored: ", restore, s.serves("new")},
		{"rejoin cp3 --yes", "cp3", lose, s.serves("new")},
		{"fix-paths --yes", "nothing to fix", nil, nil},
		{"prune RUN --yes", "removed   cp3: data", restore, pruned},
		{"cleanup", "cp3: ", nil, s.lacks("var/lib/etcd-restore/bin")},
	}
}

// TestLink drops the link before, during and after the requests of each command.
func TestLink(t *testing.T) {
	s := newScene(t)
	for _, c := range s.commands() {
		t.Run(c.line, func(t *testing.T) {
			points := s.shortOutages(t, c)
			for _, point := range sample.Of(t, 60, points) {
				t.Run(point, func(t *testing.T) { s.longOutage(t, c, point) })
			}
		})
	}
}

// shortOutages runs a command with an outage at each request, and returns the points that it has passed.
func (s *scene) shortOutages(t *testing.T, c command) []string {
	call(t, c.before)
	moments := sample.Of(t, 3, []string{"before", "during", "after"})
	s.set(100*time.Millisecond, func(point string) bool {
		moment, _, _ := strings.Cut(point, " ")
		return slices.Contains(moments, moment)
	})
	code, text := s.enter(t.Context(), c.line+s.flags)
	points, drops := s.set(0, nil)
	if t.Logf("%d drops", drops); code != 0 || !strings.Contains(text, c.says) || drops == 0 {
		t.Fatalf("exit code %d after the points %q\n%s", code, points, text)
	}
	call(t, c.after)
	return points
}

// printed matches the first command of this program in a hint, or in the next steps.
var printed = regexp.MustCompile(`(?ms)^(?:hint|next):.*?kubectl.etcd.restore ([^;\n]*)`)

// longOutage runs a command with one outage that it does not wait for, and then the command that it has printed.
func (s *scene) longOutage(t *testing.T, c command, at string) {
	const limit = time.Second
	call(t, c.before)
	s.set(5*limit, func(point string) bool { return point == at })
	code, text := s.enter(outage.WithLimit(t.Context(), limit), c.line+s.flags)
	s.set(0, nil)
	if code == 2 || strings.Contains(text, "no such run") {
		t.Errorf("exit code %d, as for a wrong command line\n%s", code, text)
	}
	if code != 0 {
		next := printed.FindStringSubmatch(text)
		if next == nil {
			t.Fatalf("exit code %d, and no command\n%s", code, text)
		}
		t.Logf("exit code %d, then: %s", code, next[1])
		if code, more := s.enter(t.Context(), next[1]); code != 0 {
			t.Fatalf("%s\nThe printed command ends with %d:\n%s", text, code, more)
		}
	}
	if call(t, c.after); t.Failed() {
		t.Log(text)
	}
}

func call(t *testing.T, f func(*testing.T)) {
	if f != nil {
		f(t)
	}
}

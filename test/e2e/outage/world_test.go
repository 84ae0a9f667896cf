//go:build e2e

package outage

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
)

type machine = machinetest.Machine

// world is the machines of one case, with all that has happened on them.
type world struct {
	*machinetest.Cluster
	t           *testing.T
	program     program
	ledger      ledger
	partitioned bool
	wentBack    bool   // to the old snapshot
	scratch     string // directory

	transcript bytes.Buffer
	settledAt  int    // length of the transcript at the last settle
	commands   int    // entered so far
	evidence   string // directory that is saved after a failure
}

// snapshotCount makes etcd shorten its log in memory after a few writes, as it has in any cluster of some age.
const snapshotCount = 25

func newWorld(t *testing.T, size int, p program) *world {
	w := &world{t: t, program: p, evidence: t.TempDir(), scratch: t.TempDir(), Cluster: machinetest.New(t, size, t.TempDir())}
	for _, m := range w.Machines {
		m.RestartAfter = 10 * time.Second // a kubelet's first back-off
		m.Flags["snapshot-count"] = fmt.Sprint(snapshotCount)
		m.Flags["snapshot-catchup-entries"] = "10"
		p.install(t, m)
	}
	return w
}

func (w *world) machine(h host) *machine { return w.Machines[h-1] }

func (w *world) machines(these hosts) (all []*machine) {
	for _, h := range these {
		all = append(all, w.machine(h))
	}
	return all
}

// where returns the machines that meet a condition.
func (w *world) where(meets func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(w.Machines), func(m *machine) bool { return !meets(m) })
}

// namedIn returns the machines whose name or address is in a text.
func (w *world) namedIn(text string) []*machine {
	return w.where(func(m *machine) bool { return strings.Contains(text, m.Name) || strings.Contains(text, m.Address) })
}

// running returns the machines on which a process of etcd runs.
func (w *world) running() []*machine {
	return w.where(func(m *machine) bool { return m.EtcdState() == machinetest.Running })
}

// shell runs a script on a machine, with etcd's data directory in $data. A failure is only recorded, because people also
// try what cannot work.
func (w *world) shell(m *machine, script string) {
	cmd := m.Command("sh", "-euc", script)
	cmd.Env = append(cmd.Env, "data="+m.Flags["data-dir"], "ETCDCTL_ENDPOINTS="+m.ClientAddress())
	if out, err := cmd.CombinedOutput(); err != nil {
		w.record("%s: %s: %v\n%s", m.Name, script, err, out)
	}
}

// poll repeats a check until it passes or the time is up, and returns its last error.
func poll(limit time.Duration, check func() error) error {
	begun := time.Now()
	for {
		err := check()
		if err == nil || time.Since(begun) > limit {
			return err
		}
		time.Sleep(100*time.Millisecond + min(time.Since(begun)/4, time.Second))
	}
}

// await waits for something that a rule requires.
func (w *world) await(r rule, what string, check func() error) {
	if err := poll(time.Minute, check); err != nil {
		w.fail(r, "%s: %v", what, err)
	}
}

// settle waits until each etcd serves or has ended. No event shows that a member will never find a leader, so it gives up
// after the time of some elections.
func (w *world) settle() {
	if w.settledAt == w.transcript.Len() {
		return // nothing has happened since
	}
	w.settledAt = w.transcript.Len()
	_ = poll(5*time.Second, func() error {
		for _, m := range w.Machines {
			if _, err := w.viewOf(m); err != nil && m.EtcdState() == machinetest.Running {
				return err
			}
		}
		return nil
	})
}

// state describes all that a user can change. It stays the same while an etcd is crash-looping.
func (w *world) state() string {
	text := fmt.Sprintln("partitioned:", w.partitioned)
	views := w.views()
	for _, m := range w.Machines {
		started := m.EtcdState() != machinetest.Stopped
		text += fmt.Sprintf("  %s: on=%t started=%t forced=%t %s\n", m.Name, m.IsOn(), started, isForced(m), views[m].cluster())
	}
	return text
}

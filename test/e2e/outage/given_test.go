//go:build e2e

package outage

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// given is what the user names in the first command.
type given struct {
	hosts    hosts // nil is all
	snapshot snapshot
}

func (g given) String() string {
	return fmt.Sprintf("given %s and %s", cmp.Or(g.hosts.String(), "all hosts"), cmp.Or(g.snapshot, "no snapshot"))
}

func (g given) machines(w *world) []*machine {
	if g.hosts == nil {
		return w.Machines
	}
	return w.machines(g.hosts)
}

// snapshot is the name of a file on the workstation.
type snapshot string

const (
	noSnapshot      snapshot = ""
	lastSnapshot    snapshot = "last.db"    // lacks the last writes
	oldSnapshot     snapshot = "old.db"     // from before the past
	foreignSnapshot snapshot = "foreign.db" // of another cluster, with a higher revision
)

func (w *world) pathOf(s snapshot) string { return filepath.Join(w.Home, string(s)) }

func (w *world) readSnapshot(s snapshot) writes { return w.readDatabase(w.pathOf(s)) }

// save takes a snapshot with etcdctl.
func (w *world) save(s snapshot) {
	const file = "/root/snapshot.db"
	m := w.running()[0]
	w.await(ruleSetup, "save a snapshot", func() error { return m.Etcdctl("snapshot", "save", file).Run() })
	kit.Must(w.t, os.Rename(filepath.Join(m.Disk, file), w.pathOf(s)))
	w.record("%s has %s", s, w.readSnapshot(s))
}

// saveForeignSnapshot runs another cluster on the first machine, before the real one is founded.
func (w *world) saveForeignSnapshot() {
	m := w.Machines[0]
	own := maps.Clone(m.Flags)
	m.Flags["name"] = "foreign"
	m.Flags["initial-cluster"] = "foreign=https://127.0.0.99:2380"
	m.Flags["initial-advertise-peer-urls"] = "https://127.0.0.99:2380"
	m.InstallEtcd()
	m.StartEtcd()
	for i := range 120 {
		w.await(ruleSetup, "write", func() error { return w.put(m, fmt.Sprint("/foreign/", i), "value") })
	}
	w.save(foreignSnapshot)
	m.KillEtcd()
	deleteData(w, m)
	m.Flags = own
}

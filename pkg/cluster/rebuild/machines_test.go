package rebuild

import (
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
)

// TestLeader checks that a cluster is started only once: if a machine has it or is about to start it,
// the others join that machine, regardless of the order of the flags.
func TestLeader(t *testing.T) {
	t.Parallel()
	newMachine := func(state, snapshot string, free bool) *machine {
		m := &machine{}
		if state != "" {
			m.run = &nodeapi.Run{State: state, RunPlan: &nodeapi.RunPlan{}}
			m.run.Snapshot.Path = snapshot
		}
		if free {
			m.free = &noderebuild.Plan{}
		}
		return m
	}
	const complete, back, snapshot = string(journal.Complete), string(journal.RolledBack), "/snapshot.db"
	isNew, reset := newMachine("", "", true), newMachine(complete, snapshot, true)
	for name, tc := range map[string]struct {
		machines []*machine
		leads    int
	}{
		"all are new":                     {[]*machine{isNew, isNew}, 0},
		"the second has begun":            {[]*machine{isNew, newMachine("unfinished", snapshot, false)}, 1},
		"the second was joining":          {[]*machine{newMachine(complete, snapshot, false), newMachine("unfinished", "", false)}, 0},
		"the first was replaced":          {[]*machine{isNew, newMachine("unfinished", "", false), newMachine(complete, "", false)}, 2},
		"all were reset":                  {[]*machine{reset, reset}, 0},
		"the second went back":            {[]*machine{isNew, newMachine(back, snapshot, true)}, 0},
		"the second could not be cleaned": {[]*machine{isNew, newMachine(back, snapshot, false)}, 0},
	} {
		first, others := leader(tc.machines)
		if at := slices.Index(tc.machines, first); at != tc.leads || len(others) != len(tc.machines)-1 {
			t.Errorf("%s: %d leads", name, at)
		}
	}
}

package cluster

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/internal/runstate"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/noderebuild"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestLeader checks that a cluster is started only once: if a machine has it or is about to start it,
// the others join that machine, regardless of the order of the flags.
func TestLeader(t *testing.T) {
	t.Parallel()
	machine := func(state, snapshot string, free bool) *newMachine {
		m := &newMachine{}
		if state != "" {
			m.run = &runstate.Run{State: state, Plan: &runstate.Plan{}}
			m.run.Snapshot.Path = snapshot
		}
		if free {
			m.free = &noderebuild.Plan{}
		}
		return m
	}
	const complete, back, snapshot = string(journal.Complete), string(journal.RolledBack), "/snapshot.db"
	isNew, reset := machine("", "", true), machine(complete, snapshot, true)
	for name, tc := range map[string]struct {
		machines []*newMachine
		leads    int
	}{
		"all are new":                     {[]*newMachine{isNew, isNew}, 0},
		"the second has begun":            {[]*newMachine{isNew, machine("unfinished", snapshot, false)}, 1},
		"the second was joining":          {[]*newMachine{machine(complete, snapshot, false), machine("unfinished", "", false)}, 0},
		"the first was replaced":          {[]*newMachine{isNew, machine("unfinished", "", false), machine(complete, "", false)}, 2},
		"all were reset":                  {[]*newMachine{reset, reset}, 0},
		"the second went back":            {[]*newMachine{isNew, machine(back, snapshot, true)}, 0},
		"the second could not be cleaned": {[]*newMachine{isNew, machine(back, snapshot, false)}, 0},
	} {
		first, others := leader(tc.machines)
		if at := slices.Index(tc.machines, first); at != tc.leads || len(others) != len(tc.machines)-1 {
			t.Errorf("%s: %d leads", name, at)
		}
	}
}

// TestRebuiltBefore checks that a rebuild without any work does not report a running cluster.
func TestRebuiltBefore(t *testing.T) {
	t.Parallel()
	for _, idle := range []bool{true, false} {
		c := clusterRebuild{idle: idle, options: &RebuildOptions{ClusterOptions: &shared.ClusterOptions{Options: shared.NewOptions()}}}
		if served := strings.Contains(c.Words(), "is running again"); served == idle || !strings.Contains(c.Words(), " status") {
			t.Errorf("idle %t:\n%s", idle, c.Words())
		}
	}
}

// TestLeftToNode checks that the next machine starts as soon as the current one only waits for its
// pods. A later call shows only the other steps.
func TestLeftToNode(t *testing.T) {
	t.Parallel()
	var lines, shown strings.Builder
	for i, r := range []journal.Record{
		{Event: journal.Intent, Step: "join/kubeadm"},
		{Event: journal.Done, Step: "join/kubeadm"},
		{Event: journal.Intent, Step: "join/" + noderebuild.LastStep},
		{Event: journal.Done, Step: "join/" + noderebuild.LastStep},
	} {
		r.Seq = i + 1
		kit.Must(t, json.NewEncoder(&lines).Encode(runstate.Line{Record: &r}))
	}
	kit.Must(t, json.NewEncoder(&lines).Encode(runstate.Line{State: &runstate.Run{State: string(journal.Complete), Plan: &runstate.Plan{}}}))
	o := &shared.ClusterOptions{Options: shared.NewOptions(), Streams: shared.Streams{ErrOut: &shown}}
	f := follower{ClusterOptions: o, until: noderebuild.LastStep, node: &hand{name: "cp2", answer: func([]string) (any, error) { return lines.String(), nil }}}
	if end, err := f.follow(t.Context()); end != nil || err != nil || shown.String() != "done      join/kubeadm\n" {
		t.Errorf("%+v, %v, after\n%s", end, err, &shown)
	}
	f.until = ""
	if end, err := f.follow(t.Context()); end == nil || err != nil || shown.String() != "done      join/kubeadm\ndone      join/node\n" {
		t.Errorf("%+v, %v, after\n%s", end, err, &shown)
	}
}

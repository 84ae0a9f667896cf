package topology_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// broken is a member with an unreadable database, and a log from entry 500 to last.
func broken(voters int, last uint64) func(*topology.Report) {
	return func(r *topology.Report) {
		topologytest.Stopped(r, 4, last)
		d := &r.Data
		d.DatabaseError, d.Remains = "page 26 is damaged", &topology.Remains{FirstIndex: 500, Voters: voters}
		d.Revision, d.HighestRevision, d.ConsistentIndex, d.Members = 0, 0, 0, nil
	}
}

// committed sets the last entry that a stopped member knows to be committed, and has applied.
func committed(index uint64) func(*topology.Report) {
	return func(r *topology.Report) {
		r.Data.Log.Commit = index
		r.Data.ConsistentIndex = min(r.Data.ConsistentIndex, index)
	}
}

// TestDamagedDatabases checks that the restarts stop first, and that the source which loses least is chosen.
func TestDamagedDatabases(t *testing.T) {
	t.Parallel()
	type salvage = topology.Salvage
	one := func(snapshots []topology.Snapshot, changes ...func(*topology.Report)) topology.Input {
		input := topologytest.Input("cp1")
		apiDown(&input)
		on(0, changes...)(&input)
		input.Snapshots = snapshots
		return input
	}
	at := func(member string, index uint64) []topology.Snapshot {
		return []topology.Snapshot{{Path: "X", Revision: 40000, Index: index, Members: []string{member}}}
	}
	noKeys := func(r *topology.Report) { r.Data.Remains.NoKeys = true }
	noLog := func(r *topology.Report) { r.Data.Log, r.Data.Remains = nil, &topology.Remains{} }
	copied := func(r *topology.Report) { r.BackupData = []topology.Found{{Path: "/tmp/backup/etcd", Revision: 30000}} }
	unit := func(r *topology.Report) { r.Etcd.Unit = "etcd.service" }
	const repair = "cp1 stop kubelet, save, plan"
	only := broken(1, 900)
	for name, c := range map[string]struct {
		input topology.Input
		want  *salvage
		steps string
	}{
		"repair":                {one(nil, only, copied), &salvage{From: "cp1", Repair: true, Majority: true}, repair},
		"already stopped":       {one(nil, only, topologytest.NoKubelet), &salvage{From: "cp1", Repair: true, Majority: true}, "save, plan"},
		"unit":                  {one(nil, only, unit), &salvage{From: "cp1", Repair: true, Majority: true}, "cp1 stop etcd.service, save, plan"},
		"others were not asked": {one(nil, broken(3, 900)), &salvage{From: "cp1", Repair: true}, repair},
		"unknown voters":        {one(nil, broken(0, 900)), &salvage{From: "cp1", Repair: true}, repair},
		"no log":                {one(nil, only, noLog), &salvage{From: "cp1"}, repair},
		"snapshot and log":      {one(at("a1", 499), only, noKeys), &salvage{From: "cp1", Repair: true, Majority: true, Base: "X"}, repair},
		"snapshot for holes":    {one(at("a1", 498), only), &salvage{From: "cp1", Repair: true, Majority: true, Base: "X"}, repair},
		"foreign snapshot":      {one(at("b1", 600), only), &salvage{From: "cp1", Repair: true, Majority: true}, repair},
		"snapshot alone":        {one(at("a1", 498), only, noKeys, copied), nil, "plan X"},
		"copy of kubeadm": {
			one(nil, only, noLog, noKeys, copied), nil,
			"salvage cp1 /tmp/backup/etcd, plan cp1:/tmp/backup/etcd.db",
		},
		"a damaged member votes": {
			three(apiDown, on(0, broken(3, 905), committed(900)), on(1, broken(3, 900)), on(2, stopped(4, 900))),
			&salvage{From: "cp3", Majority: true, Complete: true}, "save, plan",
		},
		"a damaged member shows that the others are old copies": {
			three(apiDown, on(0, broken(3, 905)), on(1, broken(3, 900)), on(2, stopped(4, 900))),
			&salvage{From: "cp1", Repair: true, Majority: true, BaseNode: "cp3"},
			"cp1 stop kubelet, cp2 stop kubelet, save, plan",
		},
		"the intact member is behind": {
			three(apiDown, on(0, broken(3, 905)), on(1, topologytest.Destroyed), on(2, stopped(4, 900))),
			&salvage{From: "cp1", Repair: true, Majority: true, BaseNode: "cp3"}, repair,
		},
		"the intact member is behind, and runs": {
			three(apiDown, on(0, broken(3, 905)), on(1, topologytest.Destroyed), on(2, topologytest.Leaderless)),
			&salvage{From: "cp3", Running: true, Provable: true}, "cp1 stop kubelet, cp3 stop kubelet, save, plan",
		},
		"a quorum serves": {three(on(0, broken(3, 900))), nil, "rejoin cp1"},
	} {
		v := verdictOf(newPlane(t, c.input, topology.Choice{}))
		var steps []string
		for _, s := range v.Steps {
			arg, _, _ := strings.Cut(strings.TrimPrefix(textOf(s), "systemctl "), ";")
			steps = append(steps, strings.Join(strings.Fields(strings.TrimPrefix(s.Do.Traits().Name, "shell")+" "+s.On+" "+arg), " "))
		}
		diff := cmp.Diff(c.want, v.Salvage, cmpopts.IgnoreFields(salvage{}, "Nodes", "Revision", "Damaged"))
		if got := strings.Join(steps, ", "); got != c.steps || diff != "" {
			t.Errorf("%s: %s\n%s\n%s", name, v.Message, got, diff)
		}
	}
}

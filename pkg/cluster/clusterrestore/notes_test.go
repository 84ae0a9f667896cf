package clusterrestore_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// A member that the snapshot does not list causes a warning, unless something shows that the snapshot is from this cluster.
func TestUnlistedMember(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Keys: 60, Bytes: 100_000, UID: "1"}))
	source, err := evidence.FromSnapshot(file)
	kit.Must(t, err)
	inSnapshot := notation.IDField(source.Members[0].ID)

	for name, tc := range map[string]struct {
		restored   *topology.Restored
		peer       string // ID of the second member; "" for another one than the snapshot has
		origin     preflight.Severity
		rollbackOf string
		warns      bool
	}{
		"nothing is known":                 {warns: true},
		"the origin was not checked":       {origin: preflight.Skipped, warns: true},
		"another origin is ignored":        {origin: preflight.Warning, warns: true},
		"restored from other members":      {restored: &topology.Restored{ClusterID: "c1", Earlier: []string{"b1"}}, warns: true},
		"replaced by hand since":           {restored: &topology.Restored{ClusterID: "c0", Earlier: []string{inSnapshot}}, warns: true},
		"restored from these members":      {restored: &topology.Restored{ClusterID: "c1", Earlier: []string{inSnapshot}}},
		"another member is still listed":   {peer: inSnapshot},
		"the same cluster of Kubernetes":   {origin: preflight.OK},
		"the old data of these very nodes": {rollbackOf: "20270101T000000Z-abcd"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := reports()
			first := nodes["cp1"]
			first.Data.ClusterID = "c1"
			first.Data.Revision = source.Proven
			first.Evidence = []revision.Evidence{{Source: "status", Revision: source.Proven, MemberID: 0xa1}}
			first.Restored = tc.restored
			if tc.peer != "" {
				first.Data.Members[1].ID = tc.peer
			}
			nodes["cp1"] = first

			made, err := clusterrestore.Make(t.Context(), clusterrestore.Request{Source: openSource(t, file), Nodes: nodes, Now: time.Now()})
			kit.Must(t, err)
			made.Decision.RollbackOf = tc.rollbackOf
			made.Checks = map[string]*preflight.Report{"cp1": {Results: []preflight.Result{{Check: "SnapshotOrigin", Severity: tc.origin}}}}

			if len(made.Notes) != 1 || slices.Equal(made.Warnings(), made.Notes) != tc.warns {
				t.Errorf("notes %q, warnings %q", made.Notes, made.Warnings())
			}
		})
	}
}

package clusterrestore

import (
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// The prune that a restore prints names all hosts, also those that it has left out. A member that is off is still an error.
func TestPruneWithNodesOff(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]error{"cp1 restored": nil, "all well": transport.ErrSilent} {
		in := topologytest.Situation(t, 3, situation)
		for _, request := range []nodeapi.PruneRequest{{}, {Runs: []string{"20261126T110000Z-4f2a"}, Yes: true}} {
			f := fleettest.New(firstOf(in))
			f.Failed = []fleet.Unreached{{Name: "cp2", Err: transport.ErrSilent}, {Name: "cp3", Err: transport.ErrSilent}}
			if _, err := PruneOldData(t.Context(), f, request); !errors.Is(err, want) {
				t.Errorf("%s, %+v: %v", situation, request, err)
			}
		}
	}
}

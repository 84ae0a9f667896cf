package fleet_test

import (
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
)

// TestNoAnswerIsNotNoRun checks that a run only counts as missing if all nodes have answered.
func TestNoAnswerIsNotNoRun(t *testing.T) {
	t.Parallel()
	empty := &fleettest.Node{Host: "cp1", Answer: func([]string) (any, error) { return "{}", nil }}
	silent := &fleettest.Node{Host: "cp2", Answer: func([]string) (any, error) { return nil, transport.ErrConnection }}
	for name, c := range map[string]struct {
		nodes   *fleet.Nodes
		missing bool
	}{
		"all answer":          {&fleet.Nodes{All: []transport.Node{empty}}, true},
		"none answers":        {&fleet.Nodes{All: []transport.Node{silent}}, false},
		"one does not answer": {&fleet.Nodes{All: []transport.Node{empty, silent}}, false},
		"one has no login":    {&fleet.Nodes{All: []transport.Node{empty}, Failed: []fleet.Unreached{{Name: "cp2", Err: transport.ErrConnection}}}, false},
	} {
		_, checked := c.nodes.Check(t.Context(), "run", proof.Scope{})
		_, listed := c.nodes.LastRestore(t.Context())
		for _, err := range []error{checked, listed} {
			if errors.Is(err, journal.ErrNoRun) != c.missing || errors.Is(err, transport.ErrConnection) == c.missing {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

package fleet_test

import (
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
)

// Helper pods are only added to hosts that are known to run etcd and no API server.
func TestOnlyEtcd(t *testing.T) {
	t.Parallel()
	role := func(answer any) transport.Node {
		return &fleettest.Node{Host: "host", Answer: func([]string) (any, error) {
			if err, failed := answer.(error); failed {
				return nil, err
			}
			return answer, nil
		}}
	}
	etcd, server := role(`{"etcd": true, "apiServer": false}`), role(`{"etcd": false, "apiServer": true}`)
	both, silent := role(`{"etcd": true, "apiServer": true}`), role(errors.New("no answer"))
	for name, tc := range map[string]struct {
		nodes []transport.Node
		want  bool
	}{
		"hosts of etcd":        {[]transport.Node{etcd, etcd}, true},
		"a control-plane node": {[]transport.Node{etcd, server}, false},
		"etcd beside a server": {[]transport.Node{both}, false},
		"a host is unknown":    {[]transport.Node{etcd, silent}, false},
		"no host":              {nil, false},
	} {
		if got := (&fleet.Nodes{All: tc.nodes}).OnlyEtcd(t.Context()); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

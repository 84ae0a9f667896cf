package noderejoin

import (
	"context"
	"errors"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/node"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Whatever the first answer of a running member was, a rejoin neither replaces it if it is healthy, nor if the quorum needs it.
func TestOldMember(t *testing.T) {
	t.Parallel()
	etcd := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 3})
	etcd.Start(t)
	c := cluster{config: etcdclient.Config{Endpoints: etcd.Endpoints()[:1]}}
	client, err := etcdclient.Dial(t.Context(), c.config)
	kit.Must(t, err)
	defer client.Close()
	members, err := client.MemberList(t.Context(), c.config.Endpoints[0])
	kit.Must(t, err)
	healthy := c.ownStatus(t.Context())
	kit.Must(t, healthy.Err)
	electing := healthy
	electing.Leader = 0
	check := func(moves bool, want error) {
		t.Helper()
		for name, live := range map[string]node.Live{
			"healthy": {Status: healthy}, "electing": {Status: electing},
			"late": {Err: etcdclient.ErrUnreachable}, "late to read": {Status: healthy, Err: context.DeadlineExceeded},
		} {
			p := &Plan{ClusterID: jsonfield.ID(healthy.ClusterID), PeerURLs: []string{etcd.Members[0].PeerURL}}
			own, _ := p.own(members)
			facts := &node.Facts{Live: live, Data: node.Data{Running: true}}
			if err := p.checkOldMember(t.Context(), c, facts, members, own, moves); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	}
	check(false, ErrMember)
	etcd.Members[2].Kill(t)
	etcd.Members[0].Ready(t)
	check(true, ErrCluster)
}

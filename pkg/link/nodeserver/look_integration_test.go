//go:build integration

package nodeserver

import (
	"errors"
	"os"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// The inspection of a node asks default ports, such as the archiver's.
func TestMain(m *testing.M) {
	kit.OwnNetwork()
	m.Run()
}

// With --rootfs, a preview inspects the files, and a change is refused before that.
func TestFixOfEmptyMachine(t *testing.T) {
	t.Parallel()
	kit.NeedOwnNetwork(t)
	const tasks = `{"Tasks": [{"Action": "start kubelet", "Args": {}}]`
	for input, want := range map[string]error{tasks + "}": nodeapi.ErrNoNode, tasks + `, "Apply": true}`: transport.ErrRequest} {
		work, err := Server{RootFS: t.TempDir()}.Accept("fix", []byte(input))
		kit.Must(t, err)
		if _, err := work(t.Context()); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", input, err, want)
		}
	}
}

// A host that only runs etcd lacks the CAs that a new machine needs.
func TestPKINeedsControlPlane(t *testing.T) {
	t.Parallel()
	kit.NeedOwnNetwork(t)
	n := nodetest.New(t)
	n.WriteControlPlane(t)
	s := Server{RootFS: n.Root}
	_, err := s.lookAtControlPlane(t.Context())
	kit.Must(t, err, os.Remove(n.Path(serverManifest)))

	if _, err := s.pki(t.Context(), noInput{}); !errors.Is(err, ErrRole) {
		t.Errorf("got %v", err)
	}
}

// A request that was meant for an etcd in another state changes nothing.
func TestEtcdHasChanged(t *testing.T) { // not parallel: it sets PATH
	kit.NeedOwnNetwork(t)
	n := nodetest.New(t)
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	n.Host(t, c, c.Members[0])
	c.Start(t)
	put, err := c.Client(t).Put(t.Context(), "/registry/a", "value")
	kit.Must(t, err)
	own := notation.IDField(put.Header.ClusterId)

	t.Setenv("PATH", t.TempDir()) // no command can stop the kubelet of this machine
	s := Server{RootFS: n.Root}
	compact := func(cluster string) error {
		return s.reclaim(t.Context(), nodeapi.ReclaimRequest{Step: nodeapi.Compact, ClusterID: cluster, Revision: put.Header.Revision})
	}

	if err := s.stopEtcd(t.Context(), noInput{}); !errors.Is(err, noderun.ErrChanged) {
		t.Errorf("stop of a member that serves: got %v", err)
	}
	if err := compact("1"); !errors.Is(err, noderun.ErrChanged) {
		t.Errorf("compaction of another cluster: got %v", err)
	}
	kit.Must(t, compact(own))
}

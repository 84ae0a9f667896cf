package clusterrestore_test

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// highest is the revision of cp3 in restoredByHand. It is ahead of the clock, so that only the evidence can clear it.
const highest = 5_000_000_000_000_000

// restoredByHand returns a request for three nodes that etcdutl has restored without flags. The snapshot lists only the
// destroyed member m0.
func restoredByHand(t *testing.T) clusterrestore.Request {
	t.Helper()
	file := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(file, fixture.Options{Keys: 60, Bytes: 100_000, UID: "1"}))

	s := &topology.Split{}
	request := clusterrestore.Request{Source: openSource(t, file), Nodes: reports(), Split: s, Destroyed: []string{"m0"}, Now: time.Now()}
	for i, name := range []string{"cp1", "cp2", "cp3"} {
		reached := []int64{1000, 2000, highest}[i]
		r := request.Nodes[name]
		r.Data.Revision = reached
		r.Data.Members = []topology.Member{{ID: "8e9e", Name: "default", PeerURLs: []string{topology.DefaultPeerURL}}}
		r.Evidence = []revision.Evidence{{Source: "status", Revision: reached, MemberID: 0x8e9e}}
		request.Nodes[name] = r
		s.Members = append(s.Members, schema.Member{Name: name, PeerURLs: r.Etcd.PeerURLs})
		s.Clusters = append(s.Clusters, topology.OldCluster{Members: []string{name}, Revision: reached})
	}
	s.Lists = [][]schema.Member{s.Members}
	return request
}

// TestSeveralClusters checks that the new cluster starts above all old ones (I5), although they have the same member ID.
func TestSeveralClusters(t *testing.T) {
	t.Parallel()
	request := restoredByHand(t)
	unread := request.Nodes["cp2"]
	unread.Evidence = nil
	request.Nodes["cp2"] = unread

	p, err := clusterrestore.Make(t.Context(), request)
	kit.Must(t, err)
	d := &p.Decision
	if d.Revision <= highest || !slices.Contains(d.Proof.Missing, "cp2") || len(d.OldClusters) != 3 {
		t.Errorf("revision %d, %+v, old clusters %v", d.Revision, d.Proof, d.OldClusters)
	}
	kit.Must(t, p.CheckUnchanged(request))

	d.OldClusters = nil
	if err := p.CheckUnchanged(request); !errors.Is(err, noderun.ErrChanged) {
		t.Errorf("a plan from before the split: %v", err)
	}
}

// TestSeveralClustersAreRefused checks that a plan needs the whole proof (I6).
func TestSeveralClustersAreRefused(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*clusterrestore.Request)
		want   error
	}{
		"no list has all nodes":           {func(r *clusterrestore.Request) { r.Split.Lists = nil }, topology.ErrDisagree},
		"the snapshot has another member": {func(r *clusterrestore.Request) { r.Destroyed = nil }, preflight.ErrTwoQuorums},
		"the CAs were not compared":       {func(r *clusterrestore.Request) { r.Split = nil }, preflight.ErrTwoQuorums},
	} {
		request := restoredByHand(t)
		tc.change(&request)
		if _, err := clusterrestore.Make(t.Context(), request); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

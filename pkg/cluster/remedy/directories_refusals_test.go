package remedy

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// A directory that was only found by its content is not offered, unless its salvage lists the node's member.
func TestDirectoryOfOtherCluster(t *testing.T) {
	t.Parallel()
	r := choose(t, topologytest.Situation(t, 1, "cp1 empty, no API"))
	own := r.Plane.Node("cp1").Report.Etcd
	elsewhere := []string{"https://10.9.9.9:2380"}
	dir := directoryData("cp1", topology.Found{Path: "/srv/etcd", Revision: 100, ByContent: true})
	for _, tc := range []struct {
		listed schema.Member
		want   datacopy.Doubt
	}{
		{schema.Member{Name: own.Name, PeerURLs: own.PeerURLs}, ""},
		{schema.Member{Name: own.Name, PeerURLs: elsewhere}, datacopy.Unproven},
		{schema.Member{Name: "vault", PeerURLs: elsewhere}, datacopy.OtherCluster},
	} {
		salvaged := &nodeapi.Description{Revision: 100}
		salvaged.Members, salvaged.Excerpt = []schema.Member{tc.listed}, &preflight.Excerpt{}
		from := &Source{Path: "cp1:/salvaged.db"}
		from.Snapshot().Described = salvaged

		err := (&Search{Remedy: r}).describeDirectory(t.Context(), from, dir)
		if (err == nil) != (tc.want == "") || err != nil && err.Error() != tc.want.Words() {
			t.Errorf("%+v: got %v", tc, err)
		}
	}
}

// Next to an etcd without settings, a repaired directory is no source, and is not said to belong to another cluster.
func TestDirectoryNextToDefaultFlags(t *testing.T) {
	t.Parallel()
	r := choose(t, topologytest.Situation(t, 1, "cp1 empty, no API"))
	etcd := &r.Plane.Node("cp1").Report.Etcd
	from := &Source{listed: []schema.Member{{Name: etcd.Name, PeerURLs: etcd.PeerURLs}}}
	etcd.Name = "default"
	etcd.PeerURLs = []string{"http://localhost:2380"}

	dir := directoryData("cp1", topology.Found{Path: "/var/lib/etcd.old", Revision: unreadableRevision})
	if doubt := (&Search{Remedy: r}).doubtAbout(from, dir); doubt != datacopy.Unproven {
		t.Errorf("got %q", doubt)
	}
}

package nodefix

import (
	"os"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// The data of the etcd for events is only moved aside if one rename does that, and nothing uses it.
func TestEventsDir(t *testing.T) {
	t.Parallel()
	const dir = "/var/lib/etcd-events"
	for name, tc := range map[string]struct {
		change  func(*Node)
		refused bool
	}{
		"a member that is down": {func(*Node) {}, false},
		"unknown storage":       {func(n *Node) { n.Events.StorageErr = staticpod.ErrNotOnHost }, true},
		"a WAL directory":       {func(n *Node) { n.Events.Storage.WAL = &staticpod.Location{VolumePath: "/wal"} }, true},
		"--force-new-cluster":   {func(n *Node) { n.Events.ForceNewCluster = true }, true},
		"a member that serves":  {func(n *Node) { n.Events.Link.ClusterID = "c1" }, true},
		"the main etcd's data":  {func(n *Node) { n.Report.Data.Path = dir }, true},
		"a missing disk": {func(n *Node) {
			kit.Must(t, os.WriteFile(n.Host.Path("/etc/fstab"), []byte("/dev/sdb1 "+dir+" ext4 noauto 0 0\n"), 0o600))
		}, true},
	} {
		files := nodetest.New(t)
		files.Write(t, "/etc/fstab", "")
		n := &Node{Facts: &node.Facts{Events: new(node.Events)}, Report: new(topology.Report), Host: files.Node}
		n.Events.Storage.Data.VolumePath = dir
		tc.change(n)

		got, err := n.eventsDir(t.Context())
		if (err != nil) != tc.refused || (got == files.Path(dir)) == tc.refused {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

package ready

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
)

// TestPKIOfOtherArchive checks that a later PKI backup in the archive of another node does not leave the answer unknown.
func TestPKIOfOtherArchive(t *testing.T) {
	t.Parallel()
	const dir = "/var/backups/etcd"
	early := time.Date(2026, 12, 20, 14, 32, 0, 0, time.UTC)
	late := early.Add(time.Second)
	for node, want := range map[string]bool{"cp1": false, "cp2": true} {
		f := &Facts{Archive: &archivers.Status{URL: dir, PKI: &archivers.PKIStatus{State: archivers.PKIKept, Time: &late}, Nodes: []archivers.Archiver{
			{Node: "cp1", ArchiverStatus: inventory.ArchiverStatus{URL: dir, PKI: &early}},
			{Node: "cp2", ArchiverStatus: inventory.ArchiverStatus{URL: dir, PKI: &late}},
		}}}
		f.Known = inventory.KnownBackup{
			Target: inventory.Target{By: inventory.ByArchiver, URL: dir}, Location: node + ":" + dir, Nodes: []string{node},
			Archives: []inventory.NodeArchive{{Node: "cp1"}, {Node: "cp2"}},
		}
		f.Backup.Name = f.Known.Location
		f.PKI.Time = early
		if f.pkiIsAhead() != want {
			t.Errorf("the archive of %s: got %t", node, !want)
		}
	}
}

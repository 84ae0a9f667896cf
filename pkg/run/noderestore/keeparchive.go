package noderestore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// keepArchive allows the archivers of this node to continue the archive of the cluster, if the snapshot is
// from the same cluster. Without this file they would refuse, because the restored cluster has a new ID,
// like a copy of the cluster.
func (m *machine) keepArchive(spool string) error {
	same := func(r preflight.Result) bool { return r.Check == "SnapshotOrigin" && r.Severity == preflight.OK }
	if m.plan.Checks == nil || !slices.ContainsFunc(m.plan.Checks.Results, same) {
		return nil
	}
	err := os.WriteFile(filepath.Join(spool, inventory.KnownFile), nil, 0o600)
	if errors.Is(err, fs.ErrNotExist) { // this node has no archivers
		return nil
	}
	return err
}

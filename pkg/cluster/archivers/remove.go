package archivers

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// Remove removes the CronJobs and the archivers, and returns the deleted objects. The CronJobs come first, so that none
// is left if a later step fails.
func Remove(ctx context.Context, w fleet.Workstation, pods *archivepods.Cluster, jobs archivepods.JobCluster) ([]string, error) {
	var removedJobs []string
	for _, kind := range archivepods.JobKinds() {
		removed, err := jobs.Remove(ctx, kind)
		if apierrors.IsForbidden(err) { // removing archivers needs no permission for CronJobs
			w.Say("warning: if the CronJob %s or its Secret exists, it was not removed: %v", kind.Name(), err)
		} else if err != nil {
			return nil, err
		}
		removedJobs = append(removedJobs, removed...)
	}
	removed, err := pods.Remove(ctx)
	return append(removed, removedJobs...), err
}

// RemoveFiles removes the files of the archivers from the nodes, and warns about those that stay. size formats bytes.
func RemoveFiles(ctx context.Context, f *fleet.Fleet, size func(int64) string) {
	defer f.Waiting("the archivers to stop")()
	waiting, errs := nodeapi.All(ctx, f.All, nodeapi.Client.RemoveArchiver)

	for _, n := range f.Failed {
		f.Say("warning: %s still has %s: %v", n.Name, inventory.Spool, n.Err)
	}
	for i, n := range f.All {
		switch {
		case errs[i] != nil:
			f.Say("warning: %s still has %s: %v", n.Name(), inventory.Spool, errs[i])
		case waiting[i] > 0:
			f.Say("warning: %s still has %s of changes in %s that are not in the archive. If you do not need them, remove that directory",
				n.Name(), size(waiting[i]), inventory.Spool)
		}
	}
}

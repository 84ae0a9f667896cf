package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// This file has the texts for a restore that replaces several clusters.

// restoreAll returns the command that ends a split brain with a snapshot. It returns "" if that restore would be refused, or if
// the advice has a restore anyway. snapshot is the user's backup, or "".
func (o advice) restoreAll(plane *topology.ControlPlane, snapshot string) string {
	possible := plane.Split() != nil && plane.Check() == nil
	if !possible || plane.Verdict.State != topology.StateSplit || plane.Decision().Has(decision.Is[decision.Plan]) {
		return ""
	}

	return hint.Plugin("restore", cmp.Or(snapshot, "SNAPSHOT")).Flag("members", o.members).Shell(exclusionFlags(plane)).For(o)
}

// restoreAllSteps returns the command of restoreAll with its comment, or nil.
func (o advice) restoreAllSteps(plane *topology.ControlPlane, snapshot string) []string {
	command := o.restoreAll(plane, snapshot)
	if command == "" {
		return nil
	}
	return []string{"# or restore a snapshot on all nodes, in one step:", command}
}

// compareClusters compares the snapshot with each old cluster, in the order of the plan.
func (r *plannedRestore) compareClusters(ctx context.Context) (losses []*objectLoss) {
	if !r.hasObjects() {
		return nil
	}
	for _, c := range r.Decision.OldClusters {
		l, err := r.compareWithCluster(ctx, c)
		if err != nil {
			l = &objectLoss{RestoreSummary: kubediff.RestoreSummary{Unknown: err.Error()}}
		}
		l.more = "" // that command would ask any of the clusters
		losses = append(losses, l)
	}
	return losses
}

func (r *plannedRestore) compareWithCluster(ctx context.Context, c topology.OldCluster) (*objectLoss, error) {
	for i, n := range r.Plane.Nodes {
		if n.Report != nil && n.Report.Health.Serves && slices.Contains(c.Members, n.Report.Etcd.Name) {
			return r.compareWithMember(ctx, &r.Plane.Nodes[i])
		}
	}
	return nil, fmt.Errorf("etcd on %s is down", c.Name())
}

// clusterLosses returns a text for each old cluster, if the restore replaces several. withObjects adds the changes of its objects.
func (r clusterPlanReport) clusterLosses(withObjects bool) (texts []string) {
	d := &r.plan.Decision
	for i, c := range d.OldClusters {
		text := "cluster of " + c.Name() + ": " + compareRevision(c.Revision, d.Proof.Snapshot)
		if withObjects && i < len(r.losses) {
			text = output.Joined("; ", append([]string{text}, r.losses[i].changes()...)...)
		}
		texts = append(texts, text)
	}
	return texts
}

// compareRevision describes the revision of an old cluster. It does not count lost writes, because the cluster may have begun
// with another snapshot.
func compareRevision(revision, snapshot int64) string {
	switch {
	case revision == 0:
		return "its revision is unknown"
	case revision > snapshot:
		return fmt.Sprintf("revision %d, %d above the snapshot", revision, revision-snapshot)
	}
	return fmt.Sprintf("revision %d, not above the snapshot", revision)
}

// otherOldData says which data a rollback brings back, if the restore has replaced several clusters. Otherwise it returns "".
func otherOldData(clusters []topology.OldCluster) string {
	if len(clusters) < 2 {
		return ""
	}

	var others []string
	for _, c := range clusters[1:] {
		others = append(others, c.Members...)
	}
	return fmt.Sprintf("that restore has replaced %d clusters. Only the data of %s comes back, on all nodes. The old data of %s stays on disk: "+
		"prune lists the directories, and save --node NODE:DIR makes a snapshot of one", len(clusters), clusters[0].Name(), notation.List(others))
}

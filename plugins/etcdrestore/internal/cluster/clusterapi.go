package cluster

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
)

// pauseWarning returns the warning for machines that Cluster API manages, or "". plane and plan may be nil.
func pauseWarning(plane *topology.ControlPlane, plan *clusterrestore.Plan) string {
	return results.PauseWarning(managedCluster(plane, plan))
}

// managedCluster returns the cluster of Cluster API that the Nodes name, or nil. If only the files of a node show Cluster API,
// the result has placeholders. plane and plan may be nil.
func managedCluster(plane *topology.ControlPlane, plan *clusterrestore.Plan) *nodesetup.ManagedCluster {
	if plan != nil && plan.Decision.ClusterAPI != nil {
		return plan.Decision.ClusterAPI
	}
	if plane == nil {
		return nil
	}
	if k := plane.Kubernetes; k != nil && !k.Unproven && k.ClusterAPI != nil {
		return k.ClusterAPI
	}

	hasSign := func(n topology.Node) bool { return n.Report != nil && n.Report.Setup.InstalledBy(nodesetup.ClusterAPI) }
	if slices.ContainsFunc(plane.Nodes, hasSign) {
		return nodesetup.UnnamedCluster()
	}
	return nil
}

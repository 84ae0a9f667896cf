package noderestore

import (
	"bytes"
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// managedCluster returns the cluster of Cluster API to which a control-plane Node in a snapshot belongs. It returns nil if
// there is none, or if the Nodes cannot be read.
func managedCluster(ctx context.Context, f *snapshot.File) (found *nodesetup.ManagedCluster) {
	view, err := f.Keyspace()
	if err != nil {
		return nil
	}

	_ = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		isNode := c.Live && bytes.Contains(c.Key, []byte("/minions/"))
		if !isNode || !bytes.Contains(c.Value, []byte(controlPlaneRole)) {
			return nil
		}

		node := &corev1.Node{}
		if decode(c, node) {
			found = nodesetup.ManagedClusterOf(node.Annotations)
		}
		return errFound // kubelets write their Nodes every few minutes, so this is among the newest changes
	})
	return found
}

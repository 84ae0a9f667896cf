package noderestore

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// NodesBefore returns the states of the Nodes in the data that the restore has replaced. It returns an error unless that data
// is the last state of the old cluster. locate returns where this program finds a path of the node.
func (p *Plan) NodesBefore(ctx context.Context, locate func(string) string) (states contents.NodeStates, err error) {
	if p.Node.OldData == "" {
		return nil, ErrNoOldData
	}

	err = readKeyspace(ctx, locate(datadir.DBPath(p.OldDataDir())), func(view *keyspace.View) (err error) {
		if view.Revision() < p.Decision.Proof.Snapshot || p.isOutdated(view.Revision()) {
			return errors.New("it is older than the snapshot, or than the data of another member")
		}
		states, err = contents.ReadNodeStates(ctx, view)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("the old data: %w", err)
	}

	return states, nil
}

package cluster

import (
	"context"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// SaveUndoHistory saves a snapshot in the user's private directory, and returns its path. undo reports the result.
func SaveUndoHistory(ctx context.Context, nodes cli.ClusterOptions) (file string, err error) {
	if file, err = undo.NewHistoryPath(); err != nil {
		return "", err
	}
	nodes.Streams.Out = io.Discard
	o := &SaveOptions{ClusterOptions: nodes, File: file, Timeout: fleet.Timeout}
	return file, o.Run(ctx)
}

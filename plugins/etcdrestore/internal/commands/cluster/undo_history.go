package cluster

import (
	"context"
	"io"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/undofiles"
)

// SaveUndoHistory saves a snapshot in the user's private directory, and returns its path. undo reports the result.
func SaveUndoHistory(ctx context.Context, nodes cli.ClusterOptions) (file string, err error) {
	if file, err = undofiles.NewPath(); err != nil {
		return "", err
	}
	nodes.Streams.Out = io.Discard
	o := &SaveOptions{ClusterOptions: nodes, File: file, Timeout: fleet.Timeout}
	return file, o.Run(ctx)
}

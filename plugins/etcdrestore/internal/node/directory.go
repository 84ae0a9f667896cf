package node

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// newCmdNodeDirectory returns the command "node directory".
func newCmdNodeDirectory(o *NodeOptions) *cobra.Command {
	dir := ""
	cmd := &cobra.Command{
		Use:    "directory --serve DIR",
		Hidden: true,
		Short:  "Serve the objects in the directory of an archive to a workstation",
		Args:   command.NoArgs,
		RunE:   func(cmd *cobra.Command, _ []string) error { return o.serveDirectory(cmd.Context(), dir) },
	}
	cmd.Flags().StringVar(&dir, "serve", "", "`DIR` of the archive")
	return cmd
}

// serveDirectory answers the requests of a nodeapi.Bucket. The directory must exist, so that a write does not create it.
func (o *NodeOptions) serveDirectory(ctx context.Context, dir string) error {
	if _, err := os.Stat(o.Locate(dir)); err != nil {
		return o.AsOnNode(err)
	}

	b, err := bucket.Open(ctx, o.Locate(dir), bucket.S3Options{})
	if err != nil {
		return err
	}
	return nodeapi.ServeBucket(ctx, b, o.Streams.In, o.Streams.Out)
}

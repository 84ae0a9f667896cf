package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeFixPaths returns the command "node fix-paths".
func NewCmdNodeFixPaths(n *NodeOptions) *cobra.Command {
	o := &NodeFixPathsOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:   "fix-paths",
		Short: "Point etcd at the restored data, and block its old paths",
		Long:  cli.FixPathsLong,
		Example: `  # Show the changes
  sudo kubectl etcd-restore node fix-paths

  # Make them
  sudo kubectl etcd-restore node fix-paths --yes`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.RootFS != "" {
				return command.UsageError(cmd, errors.New("--rootfs is only for inspecting a node"))
			}
			return o.Run(cmd.Context())
		},
	}

	cmd.Flags().BoolVarP(&o.Yes, "yes", "y", false, "make the changes, instead of only showing them")
	return cmd
}

// NodeFixPathsOptions contains the flags of node fix-paths.
type NodeFixPathsOptions struct {
	*NodeOptions
	Yes bool
}

// Run shows the changes, or makes them.
func (o *NodeFixPathsOptions) Run(ctx context.Context) error {
	fixed, err := o.FixPaths(ctx, nodeapi.FixPathsRequest{Yes: o.Yes}, func() {
		if o.Format != cli.JSON {
			fmt.Fprintln(o.Streams.ErrOut, cli.FixPathsWait)
		}
	})
	if err != nil {
		return err
	}

	report := results.FixPathsReport{TypeMeta: cli.Kind("NodeFixPaths"), FixedPaths: fixed}
	if !o.Yes {
		return o.Print(o.Streams.Out, report)
	}
	return o.PrintDone(o.Streams, "the paths are fixed", report)
}

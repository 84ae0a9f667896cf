package node

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodePrune returns the command "node prune".
func NewCmdNodePrune(n *NodeOptions) *cobra.Command {
	o := &NodePruneOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:   "prune [RUN...]",
		Short: "Show and remove the files that old restores left on this node",
		Long:  cli.PruneLong,
		Example: `  # Show the stored files, and which can be removed
  sudo kubectl etcd-restore node prune

  # Remove the removable files
  sudo kubectl etcd-restore node prune --yes`,
		ValidArgsFunction: n.completeRuns,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.RootFS != "" {
				return command.UsageError(cmd, errors.New("--rootfs is only for inspecting a node"))
			}
			return o.Run(cmd.Context(), args)
		},
	}

	o.PruneFlags.AddFlags(cmd.Flags())
	return cmd
}

// NodePruneOptions contains the flags of node prune.
type NodePruneOptions struct {
	*NodeOptions
	cli.PruneFlags
}

// Run lists the files that can be removed, or removes them.
func (o *NodePruneOptions) Run(ctx context.Context, names []string) error {
	pruned, err := o.Prune(ctx, nodeapi.PruneRequest{Runs: names, All: o.All, Yes: o.Yes})
	if err != nil {
		return err
	}
	report := results.PruneReport{TypeMeta: cli.Kind("NodePrune"), Pruned: pruned}
	if !o.Yes {
		return o.Print(o.Streams.Out, report)
	}
	return o.PrintDone(o.Streams, "it has been removed", report)
}

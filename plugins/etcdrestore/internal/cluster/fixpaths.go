package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdFixPaths returns the command "fix-paths".
func NewCmdFixPaths(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &FixPathsOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "fix-paths",
		Short: "Point etcd at the restored data, and block its old paths",
		Long:  cli.FixPathsLong,
		Example: `  # Show the changes on all nodes
  kubectl etcd-restore fix-paths

  # Make them while no API server answers
  kubectl etcd-restore fix-paths --yes --ssh root@cp1,root@cp2,root@cp3`,
		Annotations: map[string]string{cli.AnnotationCluster: ""},
		Args:        command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context())
		},
	}

	o.ClusterOptions.AddFlags(cmd.Flags())
	cmd.Flags().BoolVarP(&o.Yes, "yes", "y", false, "make the changes, instead of only showing them")
	return cmd
}

// FixPathsOptions contains the flags of fix-paths.
type FixPathsOptions struct {
	*cli.ClusterOptions
	Yes bool
}

// Run shows the changes on all nodes, or makes them. A node that fails does not stop the other ones.
func (o *FixPathsOptions) Run(ctx context.Context) error {
	f, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer f.Close()
	if o.Yes {
		fmt.Fprintln(o.Streams.ErrOut, cli.FixPathsWait)
	}
	fixed, err := clusterrestore.FixPaths(ctx, f, o.Yes)
	if fixed == nil {
		return err
	}
	return errors.Join(o.PrintDone(o.Streams, "the paths are fixed", results.FixPathsReport{TypeMeta: cli.Kind("FixPaths"), FixedPaths: *fixed}), err)
}

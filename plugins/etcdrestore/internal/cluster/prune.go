package cluster

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdPrune returns the command "prune".
func NewCmdPrune(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &PruneOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "prune [RUN...]",
		Short: "Show and remove the files that old restores left on the nodes",
		Long: cli.PruneLong + `

RUN is a run ID, of the cluster or of one node. --yes also removes uploads and
the copies of this program.`,
		Example: `  # Show the stored files of all nodes, and which can be removed
  kubectl etcd-restore prune --ssh root@cp1,root@cp2,root@cp3`,
		Annotations:       map[string]string{cli.AnnotationCluster: ""},
		ValidArgsFunction: completeRuns(o.ClusterOptions),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), args)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// PruneOptions contains the flags of prune.
type PruneOptions struct {
	*cli.ClusterOptions
	cli.PruneFlags
}

// AddFlags adds the flags to fs.
func (o *PruneOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	o.PruneFlags.AddFlags(fs)
}

// Run lists or removes the files. It returns no error if only some nodes know a run.
func (o *PruneOptions) Run(ctx context.Context, names []string) error {
	f, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer f.Close()
	pruned, err := targetOf(o.ClusterOptions).prune(ctx, f, nodeapi.PruneRequest{Runs: names, All: o.All, Yes: o.Yes})
	if pruned == nil {
		return err
	}
	return errors.Join(o.PrintDone(o.Streams, "the files are removed", results.PruneReport{TypeMeta: cli.Kind("Prune"), Pruned: *pruned}), err)
}

func (onHosts) prune(ctx context.Context, f *fleet.Fleet, r nodeapi.PruneRequest) (*nodeapi.Pruned, error) {
	pruned, err := clusterrestore.PruneOldData(ctx, f, r)
	if r.Yes && err == nil {
		f.SweepWithProgram(ctx)
	}
	return pruned, err
}

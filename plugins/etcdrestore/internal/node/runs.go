package node

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeRuns returns the command "node runs".
func NewCmdNodeRuns(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:   "runs [RUN]",
		Short: "List the restores on this node, or the steps of one",
		Long:  `The newest restore comes first.`,
		Example: `  sudo kubectl etcd-restore node runs

  # Show each step with its time; RUN can also be the ID of a restore
  sudo kubectl etcd-restore node runs 20261126T120000Z-4f2a9c`,
		Args:              command.Between(0, 1, "one RUN"),
		ValidArgsFunction: o.completeRuns,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return o.listRuns()
			}
			return o.showRun(cmd.Context(), args[0])
		},
	}
}

// completeRuns completes the names of runs.
func (o *NodeOptions) completeRuns(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	runs, _ := journal.List(o.RunsFolder())
	var names []cobra.Completion
	for _, r := range slices.Backward(runs) {
		names = append(names, r.Name)
	}
	if len(args) > 0 {
		names = nil
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func (o *NodeOptions) listRuns() error {
	list, err := o.RunList()
	if err != nil {
		return err
	}
	return o.Print(o.Streams.Out, results.RunList{TypeMeta: cli.Kind("NodeRunList"), RunList: list})
}

func (o *NodeOptions) showRun(ctx context.Context, name string) error {
	run, err := o.Journal(ctx, nodeapi.JournalRequest{Run: name})
	if err != nil {
		return err
	}
	return o.Print(o.Streams.Out, results.NewRunReport(run))
}

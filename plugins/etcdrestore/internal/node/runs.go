package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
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
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return o.listRuns()
			}
			return o.showRun(args[0])
		},
	}
}

// completeRuns completes the names of runs.
func (o *NodeOptions) completeRuns(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	runs, _ := journal.List(o.runsFolder())
	var names []cobra.Completion
	for _, r := range slices.Backward(runs) {
		names = append(names, r.Name)
	}
	if len(args) > 0 {
		names = nil
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func (o *NodeOptions) runsFolder() string { return o.Node().Path(o.StateDir) }

func cannotList(err error) error {
	err = fmt.Errorf("cannot list the restores: %w", err)
	if errors.Is(err, fs.ErrPermission) {
		return output.WithHint(err, "run it as root")
	}
	return err
}

// runs returns the runs on this node, newest first.
func (o *NodeOptions) runs() ([]journal.Summary, error) {
	runs, err := journal.List(o.runsFolder())
	if err != nil {
		return nil, cannotList(err)
	}
	slices.SortStableFunc(runs, func(a, b journal.Summary) int {
		return cmp.Or(notation.TimeOfRunID(b.Name).Compare(notation.TimeOfRunID(a.Name)), b.State.Begun.Compare(a.State.Begun))
	})
	return runs, nil
}

func (o *NodeOptions) listRuns() error {
	runs, err := o.runs()
	if err != nil {
		return err
	}
	busy := journal.Busy(o.runsFolder())
	r := results.RunList{TypeMeta: cli.Kind("NodeRunList"), RunList: nodeapi.RunList{Path: o.runsFolder(), Items: []nodeapi.Run{}}}
	for _, run := range runs {
		r.Items = append(r.Items, nodeapi.NewRun(run, busy))
	}
	return o.Print(o.Streams.Out, r)
}

func (o *NodeOptions) showRun(name string) error {
	run, err := o.find(name)
	if err != nil {
		return err
	}
	if run.Err != nil {
		return fmt.Errorf("run %s: %w", run.Name, run.Err)
	}
	return o.Print(o.Streams.Out, results.NewRunReport(nodeapi.NewJournal(run, journal.Busy(o.runsFolder()))))
}

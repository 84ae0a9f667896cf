package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeRollback returns the command "node rollback".
func NewCmdNodeRollback(n *NodeOptions) *cobra.Command {
	o := &NodeRollbackOptions{NodeRunOptions: newNodeRunOptions(n)}
	cmd := &cobra.Command{
		Use:   "rollback [RUN]",
		Short: "Roll back an unfinished restore",
		Long: `This node gets its original manifests back, and the old cluster starts again.
RUN is a run ID, by default that of the unfinished restore.

Once the API server has served the new data, a restore cannot be rolled back,
because clients may have read it. Use --to-old-data instead. It starts a new
restore, with all checks, from the old data directory, at a revision above both
clusters. After a downgrade, it also restores the newer manifests.`,
		Example: `  sudo kubectl etcd-restore node rollback

  # A finished restore was a mistake
  sudo kubectl etcd-restore node rollback 20261126T120000Z-4f2a9c --to-old-data`,
		Args: command.Between(0, 1, "one RUN"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(args); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), args)
		},
		ValidArgsFunction: n.completeRuns,
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// NodeRollbackOptions contains the flags of node rollback.
type NodeRollbackOptions struct {
	*NodeRunOptions
	ToOldData  bool
	RolledBack []string

	abandon bool
}

// AddFlags adds the flags to fs.
func (o *NodeRollbackOptions) AddFlags(fs *pflag.FlagSet) {
	cli.NodeRollbackFlags.Add(fs, &o.Settings)
	fs.StringArrayVar(&o.RolledBack, "assert-rolled-back", nil, "confirm that the other member `NAME` was rolled back, or will never run again (repeatable)")
	fs.BoolVar(&o.ToOldData, "to-old-data", false, "restore the old data that a finished RUN left on this node")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "with --to-old-data: do not ask for confirmation")
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "with --to-old-data: `CHECKS` whose errors are only warnings, or all")
	fs.BoolVar(&o.abandon, "abandon", false, "only end the committed RUN, so that another restore can begin")
	fs.Lookup("abandon").Hidden = true // only used by workstations
}

// Validate reports invalid and conflicting flags.
func (o *NodeRollbackOptions) Validate(args []string) error {
	if o.ToOldData && len(args) == 0 {
		return errors.New("--to-old-data needs the name of the RUN: see node runs")
	}
	return o.validateWork(cli.NodeRollbackFlags, o.Settings)
}

// Run rolls the restore back.
func (o *NodeRollbackOptions) Run(ctx context.Context, args []string) error {
	if o.abandon {
		return o.giveUp(args)
	}

	if !o.ToOldData {
		return o.withRun(ctx, args, o.Settings, func(run *journal.Run, work noderun.Options) error {
			plan := run.Plan()
			switch {
			case noderejoin.IsPlan(plan):
				return noderejoin.Rollback(ctx, run, work)
			case noderebuild.IsPlan(plan):
				return noderebuild.Rollback(ctx, run, work)
			}
			work.RolledBack = o.RolledBack
			return noderestore.Rollback(ctx, run, work)
		})
	}

	old, err := o.saveOldData(ctx, args[0])
	if err != nil {
		return err
	}
	fmt.Fprintf(o.Streams.ErrOut, "The old data is now in %s, as a snapshot.\n", o.Source)

	if old.Mode == noderun.ModeSwap {
		o.Mode = string(old.Mode)
	}
	o.manifestsOf = old.Replaced
	return o.NodeRunOptions.Run(ctx)
}

// giveUp ends a committed run that cannot be finished.
func (o *NodeRollbackOptions) giveUp(args []string) error {
	folder, run, err := o.open(args)
	if err != nil {
		return err
	}
	defer folder.Close()
	defer run.Close()
	if !run.State().Committed {
		return output.WithHint(fmt.Errorf("%w: run %s", noderestore.ErrNotCommitted, run.Name), "omit --abandon")
	}
	steps := cli.NewSteps(o.Streams.ErrOut, o.Progress)
	defer steps.Close()
	return noderestore.Abandon(run, o.options(steps, o.Settings))
}

// saveOldData makes a snapshot of the data that a run has replaced, and sets o.Source and o.rollbackOf. If the run is
// unfinished, it is abandoned, but only after the old data has proved usable.
func (o *NodeRollbackOptions) saveOldData(ctx context.Context, name string) (noderestore.OldData, error) {
	folder, run, err := o.open([]string{name})
	if err != nil {
		return noderestore.OldData{}, err
	}
	defer folder.Close()
	defer run.Close()

	old, err := noderestore.OldDataOf(run)
	if err != nil {
		return old, err
	}
	o.rollbackOf = nodeapi.NewRunPlan(run.Plan()).DecisionID // OldDataOf has decoded the plan

	reporter := o.Reporter(o.Streams)
	o.Source, err = old.Snapshot(ctx, reporter)
	reporter.Finish()

	switch {
	case run.State().Outcome != "":
		return old, err
	case errors.Is(err, salvage.ErrNoMajority):
		return old, output.WithHint(err, "%s; before that plan, abandon the unfinished restore on each node: %s", hint.AdviceOf(err), hint.OnNode("rollback", name).Switch("abandon"))
	case err != nil:
		return old, err
	}

	if err := cli.Confirm(ctx, o.Streams, o.Yes, "Restore "+name+" is not finished, and cannot be resumed once you abandon it. Abandon it?"); err != nil {
		return old, err
	}

	steps := cli.NewSteps(o.Streams.ErrOut, o.Progress)
	defer steps.Close()
	return old, noderestore.Abandon(run, o.options(steps, o.Settings))
}

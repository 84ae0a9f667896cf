package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdRollback returns the command "rollback".
func NewCmdRollback(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &RollbackOptions{ResumeOptions: ResumeOptions{ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams}}}
	cmd := &cobra.Command{
		Use:         "rollback [RUN]",
		Annotations: map[string]string{cli.AnnotationCluster: ""},
		Short:       "Roll back a restore, or return to its old data",
		Long: `All nodes get their original manifests back, and the old cluster starts again.
RUN is a run ID, by default that of the unfinished restore.

After its commit point, a restore cannot be rolled back, because clients may
have read the new data. Use --to-old-data instead. It starts a new restore, with
all checks, from the old data directories, at a revision above both clusters.
After a downgrade, it also restores the newer manifests. You can omit RUN if the
newest restore is complete or unfinished, and is not a rollback.`,
		Example: `  kubectl etcd-restore rollback --ssh root@cp1,root@cp2,root@cp3

  # The last restore was a mistake
  kubectl etcd-restore rollback --to-old-data`,
		Args:              command.Between(0, 1, "one RUN"),
		ValidArgsFunction: cli.CompleteOnce(completeRuns(&o.ResumeOptions.ClusterOptions)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(args); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), args)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(registerNodes(&o.ResumeOptions.ClusterOptions, cmd))
	return cmd
}

// RollbackOptions contains the flags of rollback.
type RollbackOptions struct {
	ResumeOptions
	ToOldData       bool
	Yes             bool
	ExcludeNode     []string
	IgnorePreflight []string
	AllowCorrupt    bool

	download *scratch.Dir // has the snapshot of a StatefulSet's old data; nil: there is none
}

// AddFlags adds the flags to fs.
func (o *RollbackOptions) AddFlags(fs *pflag.FlagSet) {
	o.ResumeOptions.AddFlags(fs)
	fs.BoolVar(&o.ToOldData, "to-old-data", false, "restore the old data that a finished RUN left on the nodes (default RUN: the newest restore)")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "with --to-old-data: do not ask for confirmation")
	fs.StringArrayVar(&o.ExcludeNode, "exclude-node", nil, "with --to-old-data: exclude this `NODE` (repeatable)")
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "with --to-old-data: `CHECKS` whose errors are only warnings, or all")
	fs.BoolVar(&o.AllowCorrupt, soundness.AllowFlag, false, "with --to-old-data: accept old data with the alarm CORRUPT")
}

// Validate reports invalid and conflicting flags.
func (o *RollbackOptions) Validate(args []string) error {
	if o.ToOldData && slices.Contains(args, "") { // an unset variable must not select the last restore
		return errors.New("RUN is empty")
	}
	if o.AllowCorrupt && !o.ToOldData {
		return errors.New("--allow-corrupt requires --to-old-data")
	}
	hasRestoreFlags := o.Yes || len(o.ExcludeNode) > 0 || len(o.IgnorePreflight) > 0
	if !o.ToOldData && hasRestoreFlags {
		return errors.New("--yes, --exclude-node and --ignore-preflight-errors require --to-old-data")
	}
	return o.ResumeOptions.Validate()
}

// Run rolls the restore back.
func (o *RollbackOptions) Run(ctx context.Context, args []string) error {
	cli.BeBrief(o.Options)
	if o.ToOldData {
		return o.toOldData(ctx, cli.RunArgument(args))
	}
	return targetOf(&o.ClusterOptions).proceed(ctx, &o.ResumeOptions, cli.RunArgument(args), rollingBack())
}

// toOldData restores the data that a finished run has replaced, with a revision above all later ones. It is a new run,
// with one decision for all nodes. "" is the newest restore.
func (o *RollbackOptions) toOldData(ctx context.Context, run string) error {
	f, err := cli.Open(ctx, &o.ClusterOptions)
	if err != nil {
		return err
	}

	run, history, err := o.restoreToUndo(ctx, f, run)
	if err != nil {
		return errors.Join(err, f.Close())
	}

	request, err := targetOf(&o.ClusterOptions).oldData(ctx, o, f, run)
	if errors.Is(err, clusterrestore.ErrUncommitted) { // restore prints this command before it knows how far it gets
		err = o.rollBackUncommitted(ctx, f, run, history)
		if !errors.Is(err, workflow.ErrCommitted) {
			leaveRun(ctx, &o.ClusterOptions, f)
			return err
		}
		o.Say("The restore has reached its commit point in the meantime.")
		request, err = targetOf(&o.ClusterOptions).oldData(ctx, o, f, run)
	}

	request.Ignore = clusterrestore.OtherChecks(o.IgnorePreflight)
	if request.Source != nil {
		request.Source.Input.AllowCorrupt = o.AllowCorrupt
	}
	use := func(r restoration) error {
		if err := confirmRestore(ctx, &o.ClusterOptions, r, consent{yes: o.Yes, undoes: withAge(history, run)}); err != nil {
			return err
		}
		end, err := r.run(ctx, o.Settings, nil)
		return end.print(&o.ClusterOptions, err)
	}

	if source := request.Source; source != nil && source.Loan != nil {
		defer leaveRun(ctx, &o.ClusterOptions, f)
		defer source.Loan.Drop(ctx)
		if err != nil {
			return err
		}
		return withPlan(ctx, &o.ClusterOptions, f, request, use)
	}

	if o.download != nil {
		defer o.download.Discard() // the PVCs keep the old data, and resume needs no snapshot
	}
	_ = f.Close() // pods that are left have a deadline
	if err != nil {
		return err
	}
	return withRestore(ctx, &o.ClusterOptions, request, use)
}

// rollBackUncommitted asks for confirmation, and does a plain rollback.
func (o *RollbackOptions) rollBackUncommitted(ctx context.Context, f *fleet.Fleet, run string, history nodeapi.History) error {
	if err := cli.Confirm(ctx, o.Streams, o.Yes, "Restore "+withAge(history, run)+" is not committed. Roll it back?"); err != nil {
		return err
	}
	return o.workOn(ctx, f, run, rollingBack())
}

// restoreToUndo returns the ID of the restore that the user means, and the recorded restores. run is its ID, or "".
func (o *RollbackOptions) restoreToUndo(ctx context.Context, f *fleet.Fleet, run string) (string, nodeapi.History, error) {
	history, err := targetOf(&o.ClusterOptions).history(ctx, f)
	if err != nil {
		return run, history, err
	}
	if run != "" {
		return run, history, nil
	}
	run, err = clusterrestore.NewestRestore(ctx, f, history, hint.Command{}.List("exclude-node", o.ExcludeNode).Words())
	return run, history, err
}

// withAge returns the ID of a restore with the time at which it began.
func withAge(history nodeapi.History, run string) string {
	begun := notation.TimeOfRunID(run) // the user may have named a rejoin, or the run of one node
	if r := history.Find(run); r != nil {
		begun = r.Begun
	}
	return fmt.Sprintf("%s of %s (%s ago)", run, dateOf(begun), notation.Period(time.Since(begun)))
}

func (onHosts) history(ctx context.Context, f *fleet.Fleet) (nodeapi.History, error) {
	return f.History(ctx)
}

func (onHosts) oldData(ctx context.Context, o *RollbackOptions, f *fleet.Fleet, run string) (r clusterrestore.Request, err error) {
	plan, err := clusterrestore.AwaitOldDataPlan(ctx, f, run, o.ExcludeNode, o.Settings.Watch)
	if err != nil {
		return r, err
	}
	plan.Ignore = o.IgnorePreflight

	if text := otherOldData(plan.Found.OldClusters); text != "" {
		f.Say("warning: %s", text)
	}

	r = clusterrestore.Request{RollbackOf: plan.Found.Run, Choice: topology.Choice{Exclude: o.ExcludeNode}}
	r.WasSplit = len(plan.Found.OldClusters) > 0
	if plan.ReplacedManifests() {
		r.ManifestsOf = plan.Found.Run
	}

	loan, err := plan.Run(ctx)
	if err != nil {
		return r, err
	}
	r.Source = clusterrestore.LoanSource(loan)
	if len(plan.Stuck) == 0 {
		return r, nil
	}

	question := fmt.Sprintf("Restore %s is not finished on %s, and cannot be resumed once you abandon it. Abandon it?", plan.Found.Run, notation.List(plan.Stuck))
	if err := cli.Confirm(ctx, o.Streams, o.Yes, question); err != nil {
		return r, err
	}
	return r, plan.Abandon(ctx)
}

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdPlan returns the command "plan".
func NewCmdPlan(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := newPlanOptions(streams, opts)
	cmd := &cobra.Command{
		Use:         "plan SNAPSHOT|PLAN",
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.OnNodes: "", archivecmd.Cached: ""},
		Short:       "Show what a restore would lose and change",
		Long: `Runs all preflight checks on all nodes, and estimates the downtime. Nothing is
changed, except that --downgrade pulls missing images. SNAPSHOT is a local file,
a continuous backup (an archive), or NODE:/PATH for a file on a node.

The restore includes all control-plane nodes and etcd hosts. An unreachable node
may still be running. Fix its connection, or make sure that it is off and use
--exclude-node. If the excluded nodes could form a quorum of the old cluster,
plan also requires --assert-destroyed. Use that flag only if you know that their
data is gone: the machine was reset or reinstalled, or the console or the cloud
provider shows that its disk is gone. If such a member starts again, you have a
split brain: two clusters that both accept writes.

With -o json, the output is a PLAN file for "restore". A PLAN is refused if the
nodes have changed since it was made.`,
		Example: `  # With the API server up
  kubectl etcd-restore plan snapshot.db

  # With the API server down: over ssh; store the plan in a file
  kubectl etcd-restore plan snapshot.db -o json \
    --ssh root@cp1,root@cp2,root@cp3 > plan.json

  # cp2 and cp3 no longer exist, and neither do their disks
  kubectl etcd-restore plan snapshot.db --ssh root@cp1 \
    --exclude-node cp2,cp3 --assert-destroyed cp2,cp3`,
		Args: command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Source = args[0]
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(o.registerCompletion(cmd))
	return cmd
}

// PlanOptions contains the flags of plan. run has the same flags and more.
type PlanOptions struct {
	cli.ClusterOptions
	ChoiceOptions
	Source          string         // path of a snapshot or a plan
	Snapshot        snapshot.Input // --snapshot, --skip-hash-check and --allow-corrupt
	Mode            string
	Destroyed       []string
	IgnorePreflight []string
	Downgrade       bool

	given    func(flag string) bool
	estimate bool // set by plan, but not by run
}

func newPlanOptions(streams cli.Streams, opts *cli.Options) *PlanOptions {
	return &PlanOptions{
		ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams, Pods: cli.PodOptions{Replaces: true}},
		given:          func(string) bool { return false },
	}
}

// AddFlags adds the flags to fs.
func (o *PlanOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	o.ChoiceOptions.AddFlags(fs)
	fs.StringVar(&o.Snapshot.Path, "snapshot", "", "the plan's snapshot `FILE`, if it was moved")
	addModeFlag(fs, &o.Mode)
	addDestroyedFlag(fs, &o.Destroyed)
	fs.BoolVar(&o.Snapshot.SkipHashCheck, "skip-hash-check", false, "accept a copy of a database, which has no hash, after checking its structure")
	fs.BoolVar(&o.Snapshot.AllowCorrupt, soundness.AllowFlag, false, command.AllowCorruptUsage)
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "`CHECKS` whose errors are only warnings, or all")
	fs.BoolVar(&o.Downgrade, "downgrade", false, cli.DowngradeUsage)
	o.given = cli.Given(fs)
}

func (o *PlanOptions) registerCompletion(cmd *cobra.Command) error {
	return errors.Join(
		registerNodes(&o.ClusterOptions, cmd),
		cmd.RegisterFlagCompletionFunc("data-dir-mode", cobra.FixedCompletions(cli.Modes(), cobra.ShellCompDirectiveNoFileComp)),
		cmd.RegisterFlagCompletionFunc("ignore-preflight-errors", cobra.FixedCompletions(append(preflight.Names(), preflight.All), cobra.ShellCompDirectiveNoFileComp)),
	)
}

// Validate reports invalid and conflicting flags.
func (o *PlanOptions) Validate() error {
	if err := validateMode(o.Mode); err != nil {
		return err
	}
	return o.ClusterOptions.Validate()
}

// Run prints the plan, even if the checks fail.
func (o *PlanOptions) Run(ctx context.Context) error {
	o.estimate = true
	return o.prepare(ctx, func(r restoration) error {
		err := r.check(ctx, true)
		if nothingPlanned(ctx, r, err) {
			return err
		}
		if err != nil && o.Format != cli.Text {
			return err
		}

		report := r.report()
		if err == nil {
			report.next = o.runCommand()
			if report.upgraded {
				report.back = hint.Plugin("plan", report.plan.Decision.Snapshot.Path).Shell(storedFlags(report.plan)).Switch("downgrade").For(o)
			}
		}

		if printErr := o.Print(o.Streams.Out, report); printErr != nil {
			return printErr
		}
		return err
	})
}

// prepare makes the plan for the flags, or reads it, and calls use.
func (o *PlanOptions) prepare(ctx context.Context, use func(restoration) error) (err error) {
	r := clusterrestore.Request{
		Choice: o.Choice(), Destroyed: o.Destroyed, Downgrade: o.Downgrade, Mode: o.Mode, Ignore: o.IgnorePreflight, Estimate: o.estimate,
	}

	path := o.Source
	file := cli.PlanFile{Path: o.Source, In: o.Streams.In, Given: o.given, Invalid: clusterrestore.ErrPlan}
	if r.Text, err = file.Read(ctx); err != nil {
		return err
	}
	if r.Text != nil {
		if err := file.Refuse("data-dir-mode"); err != nil {
			return err
		}
		if r.Stored, err = targetOf(&o.ClusterOptions).decode(r.Text); err != nil {
			return err
		}
		path = cmp.Or(o.Snapshot.Path, r.Stored.Decision.Snapshot.Path)
	}

	if notation.IsNodePath(path) {
		err = o.StatefulSet.RefuseNodePaths(path)
	} else {
		path, err = o.Archives.File(ctx, path)
	}
	if err != nil {
		return err
	}

	r.Source = clusterrestore.NewSource(snapshot.Input{Path: path, SkipHashCheck: o.Snapshot.SkipHashCheck, AllowCorrupt: o.Snapshot.AllowCorrupt}, r.Stored)
	return withRestore(ctx, &o.ClusterOptions, r, use)
}

// runCommand returns the command that carries out the plan.
func (o *PlanOptions) runCommand() string {
	return hint.Plugin("restore", o.Source).Shell(o.givenFlags()).For(o)
}

// givenFlags returns the flags with which the plan was made, for a command that the user can paste.
func (o *PlanOptions) givenFlags() string {
	flags := hint.Command{}.Flag("exclude-node", o.ExcludeNode...).Flag("assert-destroyed", o.Destroyed...).Flag("ignore-preflight-errors", o.IgnorePreflight...)
	for _, f := range []struct{ flag, value string }{{"members", o.Members}, {"snapshot", o.Snapshot.Path}, {"data-dir-mode", o.Mode}} {
		if o.given(f.flag) {
			flags = flags.Flag(f.flag, f.value)
		}
	}
	return flags.When(o.Snapshot.SkipHashCheck, "skip-hash-check").When(o.Snapshot.AllowCorrupt, soundness.AllowFlag).When(o.Downgrade, "downgrade").Words()
}

// addModeFlag adds --data-dir-mode to fs.
func addModeFlag(fs *pflag.FlagSet, mode *string) {
	fs.StringVar(mode, "data-dir-mode", "", "`MODE`: manifest (point etcd.yaml at the new directory) or swap (exchange the directories); "+
		"default: swap if an installer or a patch relies on the path, or else manifest")
}

// validateMode reports an invalid value of --data-dir-mode.
func validateMode(mode string) error {
	if mode != "" && !slices.Contains(cli.Modes(), mode) {
		return fmt.Errorf("--data-dir-mode must be %s, not %q", strings.Join(cli.Modes(), " or "), mode)
	}
	return nil
}

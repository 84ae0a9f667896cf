package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdRun returns the command "restore".
func NewCmdRun(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := newRunOptions(streams, opts)
	cmd := &cobra.Command{
		Use:         "restore SNAPSHOT|PLAN",
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.OnNodes: "", archivecmd.Cached: ""},
		Short:       "Restore the whole control plane from a backup",
		Long: `First, the snapshot is copied to all nodes, and each node prepares a new data
directory while the old cluster keeps running. A failure or Ctrl-C at this stage
rolls back all changes. If the cluster is already down, and there is no --hook,
its control plane stops during this stage.

Then the nodes continue on their own. They stop the control plane, verify that
the old etcd is down on every node, start the new etcd, commit, start the API
servers, and check the result. If a step before the commit fails, all nodes roll
back. If this machine disconnects, use "resume" or "status" from any machine.

With --statefulset, the command scales the StatefulSet to zero, replaces the
data on the PVCs, and scales it up. If this machine disconnects, etcd may stay
down until you run "resume" or "rollback".

A --hook is a shell command that runs before or after a phase: stage, stop,
cutover, start, verify, post-restore. It gets the variables ETCD_RESTORE_RUN,
ETCD_RESTORE_PHASE and ETCD_RESTORE_NODES. If a hook up to before-stop fails,
the restore is canceled. The nodes do not wait for later hooks. If one of them
fails, the restore continues, and the command exits with 4.`,
		Example: `  # With the API server up
  kubectl etcd-restore restore snapshot.db

  # With the API server down: over ssh
  kubectl etcd-restore restore snapshot.db \
    --ssh root@cp1,root@cp2,root@cp3

  # A snapshot on a node, which is not downloaded
  kubectl etcd-restore restore cp1:/var/backups/etcd.db

  # An upgrade went wrong: restore the old manifests with the data
  kubectl etcd-restore restore before-upgrade.db --downgrade

  # A plan that was reviewed before
  kubectl etcd-restore restore plan.json --yes

  # One node is down: bring it back later with rejoin
  kubectl etcd-restore restore snapshot.db \
    --ssh root@cp1,root@cp2 --exclude-node cp3`,
		Args: command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Source = args[0]
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Section(cmd, "Connection to the nodes", "ssh", "ssh-config", "ssh-sudo", "local", "helper-image", "node-program")
	command.Section(cmd, "etcd in a StatefulSet", "statefulset", "image", "client-secret")
	command.Section(cmd, "Lost nodes and members", "exclude-node", "assert-destroyed", "members")
	command.Section(cmd, "Overriding safety", "ignore-preflight-errors", "skip-hash-check", soundness.AllowFlag, "no-rollback")
	command.Section(cmd, "Time limits", "watch-timeout", "serve-timeout", "meet-timeout", "straggler-timeout", "hold", "grace-period")

	command.Must(errors.Join(
		o.registerCompletion(cmd),
		cmd.RegisterFlagCompletionFunc("dry-run", cobra.FixedCompletions(dryRuns(), cobra.ShellCompDirectiveNoFileComp)),
	))
	return cmd
}

// Values of --dry-run, as in kubectl.
const (
	dryRunNone   = "none"
	dryRunClient = "client"
	dryRunServer = "server"
)

func dryRuns() []string { return []string{dryRunNone, dryRunClient, dryRunServer} }

// RunOptions contains the flags of restore.
type RunOptions struct {
	*PlanOptions
	Settings settings.Settings
	Yes      bool
	DryRun   string
	Hooks    []string

	hooks []hook
}

func newRunOptions(streams cli.Streams, opts *cli.Options) *RunOptions {
	return &RunOptions{PlanOptions: newPlanOptions(streams, opts)}
}

// AddFlags adds the flags to fs.
func (o *RunOptions) AddFlags(fs *pflag.FlagSet) {
	o.PlanOptions.AddFlags(fs)
	cli.RestoreFlags.Add(fs, &o.Settings)
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
	fs.StringVar(&o.DryRun, "dry-run", dryRunNone, "change nothing. Without a value, or with the `MODE` server, run all checks on all nodes; with client, only make the plan")
	fs.Lookup("dry-run").NoOptDefVal = dryRunServer
	fs.StringArrayVar(&o.Hooks, "hook", nil, "run a command here before or after a phase, as `PHASE=CMD` (repeatable)")
}

// Validate reports invalid and conflicting flags.
func (o *RunOptions) Validate() (err error) {
	if !slices.Contains(dryRuns(), o.DryRun) {
		return fmt.Errorf("--dry-run must be none, client or server, not %q", o.DryRun)
	}
	if o.hooks, err = parseHooks(o.Hooks); err != nil {
		return err
	}
	return errors.Join(o.PlanOptions.Validate(), cli.RestoreFlags.Validate(o.Settings))
}

// Run restores the control plane.
func (o *RunOptions) Run(ctx context.Context) error {
	cli.BeBrief(o.Options)
	return o.prepare(ctx, func(r restoration) error {
		switch o.DryRun {
		case dryRunClient:
			return o.Print(o.Streams.Out, r.report())
		case dryRunServer:
			err := r.check(ctx, true)
			if nothingPlanned(ctx, r, err) {
				return err
			}
			return errors.Join(o.Print(o.Streams.Out, r.report()), err)
		}

		if err := confirmRestore(ctx, &o.ClusterOptions, r, consent{yes: o.Yes, hooks: len(o.hooks) > 0}); err != nil {
			return err
		}
		end, err := r.run(ctx, o.Settings, o.hooks)
		return end.print(&o.ClusterOptions, err)
	})
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/internal/settings"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdRun returns the command "run".
func NewCmdRun(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := newRunOptions(streams, opts)
	cmd := &cobra.Command{
		Use:         "run SNAPSHOT|PLAN",
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Short:       "Restore the whole control plane",
		Long: `Restore a snapshot on the whole control plane, or execute a plan.

First, the snapshot is copied to all nodes, and each node prepares a new data
directory. The old cluster keeps running. If this fails, or you press Ctrl-C,
all changes are undone.

Then the nodes continue by themselves. They stop the control plane, verify that
the old etcd is stopped on every node, start the new etcd, commit, start the API
servers, and check the result. If a step before the commit fails, all nodes
return to the old data. This machine only follows the nodes. If it disconnects,
use resume or status on any machine.

If Kubernetes was upgraded after the snapshot, --downgrade takes the control
plane back as a whole: all nodes get their old manifests together with the data.

A hook is a shell command on this machine that runs before or after a phase:
stage, stop, cutover, start, verify, post-restore. The variables
ETCD_RESTORE_RUN, ETCD_RESTORE_PHASE and ETCD_RESTORE_NODES contain the run, the
phase and the nodes. If a hook up to before-stop fails, the restore ends. The
nodes do not wait for later hooks, and their errors are only warnings.

` + exitcode.Help(exitcode.All()...),
		Example: `  # With the API server up
  kubectl etcd-restore run snapshot.db

  # With the API server down: over ssh
  kubectl etcd-restore run snapshot.db \
    --ssh root@cp1,root@cp2,root@cp3

  # An upgrade went wrong
  kubectl etcd-restore run before-upgrade.db --downgrade

  # A plan that was reviewed before
  kubectl etcd-restore run plan.json --yes

  # One node is down: bring it back later with rejoin
  kubectl etcd-restore run snapshot.db \
    --ssh root@cp1,root@cp2 --exclude-node cp3`,
		Args: command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Source = args[0]
			return command.Run(cmd, o)
		},
	}
	o.AddFlags(cmd.Flags())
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

// WorkOptions contains the flags of all commands that start or continue a run.
type WorkOptions struct {
	Timeout  time.Duration     `setting:"watch"`
	Serve    time.Duration     `setting:"timeout"`
	Grace    time.Duration     `setting:"grace-period"`
	Meet     time.Duration     `setting:"meet-timeout"`
	Straggle time.Duration     `setting:"straggler-timeout"`
	More     settings.Settings // without a field of their own here
}

// AddFlags adds the flags to fs.
func (o *WorkOptions) AddFlags(fs *pflag.FlagSet) {
	settings.AddFlags(fs, settings.Resume, o)
	passZero(fs, "grace-period")
}

// passZero lets a flag store the shortest duration instead of 0, which means the default on the way to the nodes.
func passZero(fs *pflag.FlagSet, name string) {
	flag := fs.Lookup(name)
	flag.Value = notZero{flag.Value}
}

type notZero struct{ pflag.Value }

func (v notZero) Set(text string) error {
	if err := v.Value.Set(text); err != nil || v.String() != "0s" {
		return err
	}
	return v.Value.Set("1ns")
}

// Validate reports invalid and conflicting flags.
func (o *WorkOptions) Validate() error { return settings.Validate(settings.Resume, o) }

// RunOptions contains the flags of run.
type RunOptions struct {
	*PlanOptions
	WorkOptions
	Yes        bool
	DryRun     string
	NoRollback bool          `setting:"no-rollback"`
	Hold       time.Duration `setting:"hold"`
	Hooks      []string

	hooks []hook
}

func newRunOptions(streams shared.Streams, opts *shared.Options) *RunOptions {
	return &RunOptions{PlanOptions: newPlanOptions(streams, opts)}
}

// AddFlags adds the flags to fs.
func (o *RunOptions) AddFlags(fs *pflag.FlagSet) {
	o.PlanOptions.AddFlags(fs)
	settings.AddFlags(fs, settings.Run, o)
	passZero(fs, "grace-period")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
	fs.StringVar(&o.DryRun, "dry-run", dryRunNone, "`MODE`: client (make the plan on this machine) or server (run all checks on all nodes); nothing is changed")
	fs.Lookup("dry-run").NoOptDefVal = dryRunClient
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
	return errors.Join(o.PlanOptions.Validate(), settings.Validate(settings.Run, o))
}

// Run restores the control plane.
func (o *RunOptions) Run(ctx context.Context) error {
	work, err := o.prepare(ctx)
	if err != nil {
		return err
	}
	defer work.leave(o.PlanOptions)
	if o.DryRun == dryRunClient {
		return o.Print(o.Streams.Out, work.report())
	}
	err = o.ask(ctx, work, true)
	if ctx.Err() != nil || errors.Is(err, noderestore.ErrDowngrade) { // then there is nothing to plan
		return err
	}
	if o.DryRun == dryRunServer {
		return errors.Join(o.Print(o.Streams.Out, work.report()), err)
	}
	fmt.Fprintln(o.Streams.ErrOut, work.report().Words())
	if err != nil {
		return err
	}
	if !o.Yes {
		fmt.Fprint(o.Streams.ErrOut, work.report().stakes())
	}
	if err := shared.Confirm(ctx, o.Streams, o.Yes, "Stop the control plane on "+shared.AndList(work.plan.Names())+" and restore?"); err != nil {
		return err
	}
	return o.restore(ctx, work)
}

// restore executes the plan.
func (o *RunOptions) restore(ctx context.Context, w *clusterWork) error {
	p := o.NewRunProgress(w.plan.ID(), w.plan.Names())
	defer p.Close()
	work := options(&o.ClusterOptions, p, o)
	work.Snapshot, work.SHA256, work.Ignore = w.snapshot, w.file.FileSHA256(), o.IgnorePreflight
	work.Hooks = &hookRunner{o.hooks, w.plan.ID(), w.plan.Names(), p, p.Hook}
	result, err := recovery.Restore(ctx, w.plan, w.ways, work)
	p.Close()
	return finish(ctx, &o.PlanOptions.ClusterOptions, w.Nodes, result, w.plan, w.plane, err)
}

// reachTimeout is the time limit for a node that does not answer before anything is stopped.
const reachTimeout = time.Minute

// options returns the options for a run, with the settings in flags.
func options(c *shared.ClusterOptions, p recovery.Progress, flags any) recovery.Options {
	return settings.With(recovery.Options{Reach: reachTimeout, Progress: p, Command: c.Command}, flags)
}

// leftOut returns the old members that a completed restore has left out.
func leftOut(ctx context.Context, nodes *shared.Nodes, run string) []string {
	for _, n := range nodes.All {
		if r := ask(ctx, n, shared.NodeTimeout).Report; r != nil && r.Restored != nil && r.Restored.Decision == run {
			return r.Restored.LeftOut
		}
	}
	return nil
}

// proofTimeout is how long the checks may fail after a restore: leases have to be renewed, and kubelets
// have to reconnect.
const proofTimeout = 2 * time.Minute

// finish reports the result of a run. If the run is complete, it checks the control plane. If the run
// has ended, it removes the copied files from the nodes.
func finish(ctx context.Context, o *shared.ClusterOptions, nodes *shared.Nodes, result *recovery.Result, plan *recovery.Plan, plane *topology.ControlPlane, err error) error {
	if result == nil {
		return err
	}
	var excluded, destroyed []string
	if plan != nil {
		excluded, destroyed = plan.Excluded, plan.Decision.Destroyed
	}
	r := newClusterResult(result, excluded, o.Command)
	r.Downgrade, r.kubelets = result.Downgrade, &recovery.Kubelets{Unknown: "they were not listed before this command"}
	if plan != nil {
		r.kubelets, r.versions = plan.Kubelets, versionWarnings(plan)
	}
	r.destroyed, r.plane = destroyed, plane
	r.onlyEtcd = r.Ready == nil && (plan == nil || plan.Decision.Snapshot.Kubernetes == "")
	r.aimed, r.rejoin = o.Aimed, func(name string) string { return rejoinCommand(o, plane, name) }
	r.change = func(args string) string { return changeCluster(o, plane, args) }
	if err == nil && r.Outcome == string(journal.Complete) {
		if plan == nil { // resumed: the nodes have the list
			excluded = leftOut(ctx, nodes, result.Run)
			r.Excluded = jsonfield.List(excluded)
		}
		r.Check, err = prove(ctx, o, nodes, result.Run, withHosts(plane, excluded))
		if err != nil {
			again := "check " + result.Run
			for _, name := range excluded {
				again += " --exclude-node " + output.Quote(name)
			}
			err = output.WithHint(fmt.Errorf("the restore is complete, but not verified: %w", err), "check again: %s", o.Command(again))
		}
		r.Unarchived = unarchived(ctx, o, plane)
	}
	switch {
	case errors.Is(err, recovery.ErrNothingStopped):
		var p shared.Page
		p.Line("The files on the nodes are kept for the next attempt. To remove them:")
		p.Command(o.Command("cleanup"))
		fmt.Fprint(o.Streams.ErrOut, p.String())
	case r.over():
		sweepNodes(context.WithoutCancel(ctx), o, nodes)
	}
	if err != nil && r.Check == nil {
		if r.Stopped != nil { // else the error contains everything
			fmt.Fprintln(o.Streams.ErrOut, r.Words())
		}
		return err
	}
	return errors.Join(err, o.PrintDone(o.Streams, "run "+result.Run+" is finished", r))
}

// prove checks the restored control plane until all checks pass or the time is up.
func prove(ctx context.Context, o *shared.ClusterOptions, nodes *shared.Nodes, run string, excluded []string) (*proof.Report, error) {
	fmt.Fprintln(o.Streams.ErrOut, "Checking the result ...")
	defer o.Waiting("the nodes to answer, and all checks to pass")()
	wait, told := shared.WaitOptions{Wait: proofTimeout}, ""
	report, err := wait.Until(ctx, func(ctx context.Context) (*proof.Report, error) {
		report, err := checkNodes(ctx, nodes, run, proof.Scope{Excluded: excluded})
		if err == nil && report.Err() != nil && report.Err().Error() != told {
			told = report.Err().Error()
			o.Note(told + "; repeating the checks for up to " + shared.Seconds(proofTimeout))
		}
		return report, err
	})
	if err != nil {
		return nil, err
	}
	return report, report.Err()
}

// sweepNodes removes the copied files from the nodes. Remaining files do no harm, so errors are only
// warnings.
func sweepNodes(ctx context.Context, o *shared.ClusterOptions, nodes *shared.Nodes) {
	defer o.Waiting("the nodes to remove the copied files")()
	nodes.Release()
	for _, way := range nodes.All {
		limited, cancel := context.WithTimeout(ctx, shared.NodeTimeout)
		err := sweepNode(limited, way)
		cancel()
		if err != nil {
			fmt.Fprintf(o.Streams.ErrOut, "warning: the files that were copied to %s could not be removed: %s\n", way.Name(), output.Clean(err.Error()))
		}
	}
}

// sweepNode repeats the removal while a finished job is still ending.
func sweepNode(ctx context.Context, n transport.Node) error {
	for {
		err := n.Run(ctx, transport.Command{Args: []string{"node", "sweep"}})
		if !isRefused(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

// clusterResult is the output of run -o json.
type clusterResult struct {
	shared.TypeMeta
	Run             string            `json:"run"`
	Outcome         string            `json:"outcome"` // complete, rolled back, mixed
	Stopped         *time.Time        `json:"stopped,omitempty"`
	Ready           *time.Time        `json:"ready,omitempty"`
	DowntimeSeconds float64           `json:"downtimeSeconds,omitempty"` // from the first stop until the first API server was ready
	Nodes           []recovery.Status `json:"nodes"`
	Excluded        []string          `json:"excluded"`
	Check           *proof.Report     `json:"check,omitempty"`
	Unarchived      string            `json:"unarchived,omitempty"` // URL of an archive whose archivers are not in the snapshot
	Downgrade       string            `json:"downgrade,omitempty"`  // version of Kubernetes to which the run takes the control plane back

	kubelets  *recovery.Kubelets
	versions  []preflight.Result     // warnings of the plan about the snapshot's version of Kubernetes
	destroyed []string               // excluded nodes that the user named as destroyed
	plane     *topology.ControlPlane // before the restore; nil if it is not known
	onlyEtcd  bool                   // neither the nodes nor the snapshot show that Kubernetes uses this etcd
	command   func(string) string
	aimed     func(string) string
	change    func(args string) string // returns a kubectl command that changes the cluster
	rejoin    func(node string) string
}

func newClusterResult(r *recovery.Result, excluded []string, command func(string) string) clusterResult {
	c := clusterResult{
		TypeMeta: shared.Kind("ClusterRestore"), Run: r.Run, Nodes: r.Nodes, Excluded: jsonfield.List(excluded),
		Stopped: jsonfield.Time(r.Stopped), Ready: jsonfield.Time(r.Ready), command: command,
	}
	for i, n := range r.Nodes {
		switch {
		case i == 0:
			c.Outcome = n.Outcome
		case n.Outcome != c.Outcome:
			c.Outcome = "mixed"
		}
	}
	if c.Outcome == "" {
		c.Outcome = "mixed"
	}
	if r.Ready.After(r.Stopped) && !r.Stopped.IsZero() {
		c.DowntimeSeconds = r.Ready.Sub(r.Stopped).Seconds()
	}
	return c
}

// over reports whether the run has ended on every node.
func (r clusterResult) over() bool {
	return r.Outcome == string(journal.Complete) || r.Outcome == string(journal.RolledBack)
}

func (r clusterResult) Words() string {
	var p shared.Page
	switch r.Outcome {
	case string(journal.Complete):
		p.Section("Restored: run %s", r.Run)
	case string(journal.RolledBack):
		p.Section("Rolled back: run %s", r.Run)
	default:
		p.Section("Not finished: run %s", r.Run)
	}
	for _, n := range r.Nodes {
		p.Fact(n.Node, "%s", nodeWords(n))
	}
	if r.DowntimeSeconds > 0 {
		p.Fact("stopped for", "%.0f s, until an API server was ready", r.DowntimeSeconds)
	}
	if r.Outcome == string(journal.Complete) {
		p.Fact("Kubernetes", "%s", r.Downgrade)
	}
	if r.Check != nil {
		p.Section("Checks")
		for _, c := range r.Check.Results {
			p.Fold(fmt.Sprintf("  %-8s %-12s ", c.State, c.Check), "                        ", c.Evidence)
		}
	}
	if r.Outcome != string(journal.Complete) {
		return p.String()
	}
	r.restartOthers(&p)
	r.bringBack(&p)
	printVersionWarnings(&p, r.versions)
	printKubelets(&p, r.kubelets, r.Downgrade)
	if r.Unarchived != "" {
		p.Section("The snapshot contains no archivers, so the cluster is no longer archived. To install them again:")
		p.Command(r.command("archive install " + output.Quote(r.Unarchived)))
	}
	if r.Downgrade != "" {
		p.Section("Until you prune this run, you can return to the upgraded cluster:")
		p.Command(r.command("rollback " + r.Run + " --to-old-data"))
	}
	if !r.onlyEtcd {
		p.Watch(r.aimed)
	}
	p.Section("The old data is kept on the nodes. When everything works, remove it:")
	p.Command(r.command("prune " + r.Run))
	return p.String()
}

// nodeWords describes the result on a node.
func nodeWords(n recovery.Status) string {
	text := n.Outcome
	if text == "" {
		text = "unfinished, at step " + n.Phase + "/" + n.Step
	}
	if n.Committed && n.Outcome == "" {
		text += ", committed"
	}
	if n.Ready.After(n.Stopped) && !n.Stopped.IsZero() {
		text += fmt.Sprintf(", ready %.0f s after it was stopped", n.Ready.Sub(n.Stopped).Seconds())
	}
	return shared.Joined("; ", text, shared.Prefixed("not responding: ", n.Lost), n.Error)
}

package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeRun returns the command "node restore".
func NewCmdNodeRun(n *NodeOptions) *cobra.Command {
	o := newNodeRunOptions(n)
	cmd := &cobra.Command{
		Use:   "restore SNAPSHOT|PLAN",
		Short: "Restore a snapshot on this node",
		Long: `The new data directory is prepared while the cluster keeps running. Then the
control-plane pods are stopped, and etcd starts with the new data, followed by
the API server and the controllers. The old data directory is kept. The new
revision is above all revisions of the old cluster, and old watches end with
"compacted", so controllers and kubelets list all objects again.

A failure before the API server serves the new data rolls back all changes. Each
step is recorded on disk before it starts. After a crash, use "node resume" or
"node rollback". A PLAN is the output of "node plan -o json".`,
		Example: `  # A single control-plane node
  sudo kubectl etcd-restore node restore snapshot.db

  # One of several: the same plan on every node, at the same time
  sudo kubectl etcd-restore node restore plan.json --snapshot snapshot.db --yes`,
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

// NodeRunOptions contains the flags of node restore.
type NodeRunOptions struct {
	*NodePlanOptions
	Settings settings.Settings
	Yes      bool
	OrResume bool
}

func newNodeRunOptions(n *NodeOptions) *NodeRunOptions {
	return &NodeRunOptions{NodePlanOptions: newNodePlanOptions(n)}
}

// AddFlags adds the flags to fs.
func (o *NodeRunOptions) AddFlags(fs *pflag.FlagSet) {
	o.NodePlanOptions.AddFlags(fs)
	cli.NodeRestoreFlags.Add(fs, &o.Settings)
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
	fs.BoolVar(&o.OrResume, "or-resume", false, "resume the restore of PLAN if it has already started")
	fs.BoolVar(&o.WithoutSnapshot, "without-snapshot", false, "the plan's snapshot is not on this node, which has no etcd")
	for _, name := range []string{"hold", "or-resume", "without-snapshot"} { // only used by workstations
		fs.Lookup(name).Hidden = true
	}
}

// Validate reports invalid and conflicting flags.
func (o *NodeRunOptions) Validate() error {
	if err := cli.NodeRestoreFlags.Validate(o.Settings); err != nil {
		return err
	}
	return o.NodePlanOptions.Validate()
}

// Run restores this node.
func (o *NodeRunOptions) Run(ctx context.Context) error {
	o.uploaded = o.OrResume
	o.awaited = o.uploaded && o.Settings.StopFirst

	if err := o.load(ctx); err != nil {
		return err
	}
	defer o.input.Close()
	if o.OrResume {
		begun, err := o.resume(ctx)
		if err != nil {
			return err
		}
		if begun {
			return nil
		}
	}

	facts, err := o.Look(ctx)
	if err != nil {
		return err
	}

	plan, report, err := o.plan(ctx, facts)
	if err != nil {
		o.warn(report)
		return err
	}
	if o.WithoutSnapshot && plan.Node.Mode != "" {
		return exitcode.Usage(output.WithHint(errors.New("--without-snapshot is for nodes without an etcd"), "copy the snapshot to this node, and name it: --snapshot FILE"))
	}

	plan.HoldSeconds = int64((o.Settings.Hold + time.Second - 1) / time.Second)
	plan.StopFirst = o.Settings.StopFirst
	plan.AwaitsSnapshot = o.awaited
	cli.Show(o.Streams, planReport{plan, report, facts.Time})
	if err := cli.Confirm(ctx, o.Streams, o.Yes, "Stop the control plane of this node and restore?"); err != nil {
		return err
	}

	return o.begin(ctx, o.Settings, func(folder *journal.Folder, work noderun.Options) (*journal.Run, error) {
		work.Snapshot = o.input
		work.CheckSnapshot = o.checkPostponed
		return noderestore.Run(ctx, folder, plan, work)
	})
}

// validateWork reports invalid flags of a command that continues or undoes a run.
func (o *NodeOptions) validateWork(flags cli.SettingFlags, s settings.Settings) error {
	if o.RootFS != "" {
		return errors.New("--rootfs is only for inspecting a node: a restore runs on the node itself")
	}
	return flags.Validate(s)
}

// begin is like work, for a new run. It locks the directory of the runs.
func (o *NodeOptions) begin(ctx context.Context, s settings.Settings, do func(*journal.Folder, noderun.Options) (*journal.Run, error)) error {
	folder, err := journal.Open(o.StateDir, journal.Options{})
	if err != nil {
		return err
	}
	defer folder.Close()
	return o.work(ctx, s, func(work noderun.Options) (*journal.Run, error) { return do(folder, work) })
}

// work calls do with the options for a run, shows the steps of the run, and reports the result.
func (o *NodeOptions) work(ctx context.Context, s settings.Settings, do func(noderun.Options) (*journal.Run, error)) error {
	steps := cli.NewSteps(o.Streams.ErrOut, o.Progress)
	defer steps.Close()

	run, err := do(o.options(steps, s))
	steps.Close()
	if run == nil {
		return err
	}
	defer run.Close()
	if err != nil {
		return err
	}

	report := reportOf(run)
	if rebuilt, is := report.(rebuildReport); is {
		rebuilt.Join = o.createJoinCommand(ctx, rebuilt)
		report = rebuilt
	}
	return o.PrintDone(o.Streams, "the run "+run.Name+" is finished", report)
}

// options returns the options for a run.
func (o *NodeOptions) options(p noderun.Progress, s settings.Settings) noderun.Options {
	return noderun.Options{Settings: s, Kubeconfigs: o.kubeconfigs(), Progress: p}
}

// resume continues the run of the plan if it exists. So a service manager or kubelet that restarts the
// program does not start a second run.
func (o *NodeRunOptions) resume(ctx context.Context) (begun bool, err error) {
	if o.stored == nil || o.Source == cli.Stdin {
		return false, exitcode.Usage(errors.New("--or-resume needs a plan in a file"))
	}

	runs, err := journal.List(o.StateDir)
	if err != nil {
		return false, err
	}
	found, err := noderestore.Find(runs, o.stored.Decision.ID)
	switch {
	case errors.Is(err, journal.ErrNoRun):
		return false, nil
	case found.Err != nil:
		return true, fmt.Errorf("run %s: %w", found.Name, found.Err)
	case found.State.Outcome == "":
		err = o.withRun(ctx, []string{found.Name}, o.Settings, func(run *journal.Run, work noderun.Options) error {
			if err := noderestore.Resume(ctx, run, work); err != nil {
				return err
			}
			return outcome(run.Name, run.State())
		})
		return true, err
	}
	return true, outcome(found.Name, found.State)
}

// outcome returns the error of a finished run, according to its result.
func outcome(name string, s journal.State) error {
	switch s.Outcome {
	case journal.RolledBack:
		return fmt.Errorf("%w: run %s", workflow.ErrRolledBack, name)
	case journal.Abandoned:
		return fmt.Errorf("%w: restore %s was abandoned", workflow.ErrStuck, name)
	}
	return nil
}

// workReport is the output of node restore -o json.
type workReport struct {
	cli.TypeMeta
	Run             string    `json:"run"`
	Outcome         string    `json:"outcome"` // complete, rolled back
	Member          string    `json:"member"`
	ClusterID       string    `json:"clusterID"`
	Revision        int64     `json:"restoredRevision"`
	OldDataDir      string    `json:"oldDataDir"` // current path of the old data
	DataDir         string    `json:"dataDir"`    // current path of the new data
	Stopped         time.Time `json:"stopped"`    // when the control plane was stopped
	Ready           time.Time `json:"ready"`      // when the API server was ready again
	DowntimeSeconds float64   `json:"downtimeSeconds"`
	Missing         []string  `json:"missing,omitempty"` // members that had not joined when the restore was completed
	plan            *noderestore.Plan
}

func newWorkReport(run *journal.Run) workReport {
	state := run.State()
	r := workReport{TypeMeta: cli.Kind("NodeRestore"), Run: run.Name, Outcome: string(state.Outcome)}
	plan, err := noderestore.Decode(run.Plan())
	if err != nil { // a run with an invalid plan cannot be opened
		return r
	}

	r.plan = plan
	r.Member = plan.Node.Member
	r.ClusterID = plan.Decision.ClusterID
	r.Revision = plan.Decision.Revision
	r.Missing = state.Missing
	r.DataDir, r.OldDataDir = nodeapi.NewRunPlan(run.Plan()).DataDirs(r.Outcome)

	var down noderestore.Downtime
	for _, rec := range run.Records() {
		down.Take(rec.Step, rec.Event, rec.Time)
	}
	r.Stopped = down.Stopped
	r.Ready = down.Ready
	if r.Ready.After(r.Stopped) {
		r.DowntimeSeconds = r.Ready.Sub(r.Stopped).Seconds()
	}
	return r
}

func (r workReport) Words() string {
	var p output.Page
	if r.Outcome == string(journal.RolledBack) {
		p.Section("Rolled back: run %s", r.Run)
		if r.DataDir != "" {
			p.Fact("Data:", "%s, as before", r.DataDir)
		}
		return p.String()
	}

	p.Section("Restored: run %s", r.Run)
	if r.DataDir == "" {
		p.Fact("etcd:", "on other hosts, in the new cluster %s", r.ClusterID)
	} else {
		p.Fact("Member:", "%s in the new cluster %s", r.Member, r.ClusterID)
		p.Fact("Data:", "%s", r.DataDir)
		p.Fact("Old data:", "%s", r.OldDataDir)
	}
	if r.plan != nil && len(r.plan.Node.Replacements) > 0 {
		p.Fact("Manifests:", "replaced; the previous ones are kept")
	}

	p.Fact("Revision:", "starts at %d; old watches end with \"compacted\"", r.Revision)
	if r.DowntimeSeconds > 0 {
		p.Fact("Downtime:", "%.0f s, until this API server was ready", r.DowntimeSeconds)
	}
	for _, name := range r.Missing {
		p.Line("Member %s had not joined when the restore finished. It belongs to the new cluster: resume the restore on its node, or replace the member if the node is lost.", name)
	}
	if r.plan != nil && r.plan.Decision.Downgrade != "" {
		p.Section("Kubelets that are newer than Kubernetes %s are not supported. The first command below shows their versions; install the old one on each of these nodes.", r.plan.Decision.Downgrade)
	}

	switch {
	case !r.Ready.IsZero(): // this node has an API server, but root need not have a kubeconfig
		results.PrintWatch(&p, kubeadm.Node{}.Setup().Kubectl)
	case r.plan != nil && r.plan.Decision.Snapshot.Kubernetes != "":
		results.PrintWatch(&p, func(args string) string { return "kubectl " + args + "  # on your workstation" })
	}

	p.Section("The old files are kept. When everything works, remove them:")
	p.Command(hint.Plugin("node prune", r.Run).For(cli.Unconnected()))
	return p.String()
}

package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodePlan returns the command "node plan".
func NewCmdNodePlan(n *NodeOptions) *cobra.Command {
	o := newNodePlanOptions(n)
	cmd := &cobra.Command{
		Use:   "plan SNAPSHOT|PLAN",
		Short: "Show what a restore of this node would do",
		Long: `Runs all preflight checks. Nothing is changed, except that --downgrade pulls
missing images.

With -o json, the output is a PLAN file. For a cluster with several members,
make the plan once and run it on every node, because all nodes need the same
token, members and revision.

If PLAN is -, it is read from standard input. A plan that was made for this
member is refused if the node has changed since then.`,
		Example: `  sudo kubectl etcd-restore node plan snapshot.db

  # For three members; then copy plan.json and the snapshot to every node
  sudo kubectl etcd-restore node plan snapshot.db -o json \
    --member cp2=https://10.0.0.2:2380 \
    --member cp3=https://10.0.0.3:2380 > plan.json

  # Show what that plan would do on another node
  sudo kubectl etcd-restore node plan plan.json --snapshot snapshot.db`,
		Args: command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Source = args[0]
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	cmd.Flags().BoolVar(&o.WithoutSnapshot, "without-snapshot", false, "the plan's snapshot is not on this node yet: skip the checks that need it")
	cmd.Flags().StringVar(&o.Excerpt, "excerpt", "", "with --without-snapshot: an excerpt of the snapshot from a workstation, as JSON")
	cmd.Flags().Lookup("excerpt").Hidden = true
	command.Must(o.registerCompletion(cmd))
	return cmd
}

// NodePlanOptions contains the flags of node plan. node restore has the same flags and more.
type NodePlanOptions struct {
	*NodeOptions
	Source          string // path of a snapshot or a plan
	Mode            string
	Members         []string
	Destroyed       []string
	IgnorePreflight []string
	Downgrade       bool
	Snapshot        snapshot.Input // --snapshot, --skip-hash-check and --allow-corrupt
	WithoutSnapshot bool
	Excerpt         string // excerpt of that snapshot

	input       *snapshot.Input   // the snapshot; set by load
	stored      *noderestore.Plan // set by load; nil if the source is a snapshot
	uploaded    bool              // a workstation has sent the snapshot for this run, so it was hashed on arrival
	awaited     bool              // the snapshot may not have arrived yet
	postponed   []preflight.Check // set by plan, if the snapshot is awaited
	manifestsOf string            // ID of a restore whose replaced manifests return
	rollbackOf  string            // ID of the restore whose old data is the snapshot
	given       func(flag string) bool
}

func newNodePlanOptions(n *NodeOptions) *NodePlanOptions {
	return &NodePlanOptions{NodeOptions: n, given: func(string) bool { return false }}
}

// AddFlags adds the flags to fs.
func (o *NodePlanOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Mode, "data-dir-mode", "", "`MODE`: manifest (point etcd.yaml at the new directory) or swap (exchange the directories); default: the mode that the next kubeadm upgrade supports")
	fs.StringArrayVar(&o.Members, "member", nil, "another member of the new cluster, as `NAME=URL` with its peer URL (repeatable)")
	fs.StringArrayVar(&o.Destroyed, "assert-destroyed", nil, "confirm that the old member `NAME` (or its host, peer URL or ID) will never run with its data again (repeatable)")
	fs.BoolVar(&o.Snapshot.SkipHashCheck, "skip-hash-check", false, "accept a copy of a database, which has no hash, after checking its structure")
	fs.BoolVar(&o.Snapshot.AllowCorrupt, soundness.AllowFlag, false, command.AllowCorruptUsage)
	fs.StringVar(&o.Snapshot.Path, "snapshot", "", "the plan's snapshot `FILE` on this node, if its path differs")
	fs.BoolVar(&o.Downgrade, "downgrade", false, cli.DowngradeUsage)
	o.given = cli.Given(fs)
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "`CHECKS` whose errors are only warnings, or all")
}

func (o *NodePlanOptions) registerCompletion(cmd *cobra.Command) error {
	return errors.Join(
		cmd.RegisterFlagCompletionFunc("data-dir-mode", cobra.FixedCompletions(cli.Modes(), cobra.ShellCompDirectiveNoFileComp)),
		cmd.RegisterFlagCompletionFunc("ignore-preflight-errors", cobra.FixedCompletions(append(preflight.Names(), preflight.All), cobra.ShellCompDirectiveNoFileComp)),
	)
}

// Validate reports invalid and conflicting flags.
func (o *NodePlanOptions) Validate() error {
	switch {
	case o.Mode != "" && !slices.Contains(cli.Modes(), o.Mode):
		return fmt.Errorf("--data-dir-mode must be %s, not %q", strings.Join(cli.Modes(), " or "), o.Mode)
	case o.RootFS != "":
		return errors.New("--rootfs is only for inspecting a node: a restore runs on the node itself")
	case o.Excerpt != "" && !o.WithoutSnapshot:
		return errors.New("--excerpt needs --without-snapshot")
	case o.WithoutSnapshot && o.Snapshot.Path != "":
		return errors.New("--without-snapshot and --snapshot exclude each other")
	}

	for _, m := range o.Members {
		if name, url, ok := strings.Cut(m, "="); !ok || name == "" || url == "" {
			return fmt.Errorf("--member must be NAME=URL, not %q", m)
		}
	}
	return nil
}

// Run prints the plan, even if the checks fail.
func (o *NodePlanOptions) Run(ctx context.Context) error {
	if err := o.load(ctx); err != nil {
		return err
	}
	defer o.input.Close()

	facts, err := o.Look(ctx)
	if err != nil {
		return err
	}

	plan, report, err := o.plan(ctx, facts)
	if plan != nil && !plan.Node.Empty() {
		if err := o.Print(o.Streams.Out, planReport{plan, report, facts.Time}); err != nil {
			return err
		}
	}
	return err
}

// plan makes a plan and runs the checks. If it cannot make a plan, it still runs all possible checks,
// because they may find more problems.
func (o *NodePlanOptions) plan(ctx context.Context, facts *node.Facts) (*noderestore.Plan, *preflight.Report, error) {
	if err := facts.Managed(); err != nil && facts.Root { // the checks are for a control plane that this program restores
		return nil, nil, err
	}

	reporter := o.Reporter(o.Streams)
	defer reporter.Finish()
	plan, makeErr := o.make(ctx, facts)
	final := []error{context.Canceled, nodeserver.ErrRole, noderestore.ErrPlan, noderun.ErrChanged, downgrade.ErrRefused}
	if slices.ContainsFunc(final, func(err error) bool { return errors.Is(makeErr, err) }) {
		return nil, nil, makeErr // the checks would check another state
	}

	request := preflight.Request{
		Facts: facts, Node: o.Node(), Bump: true, Destroyed: o.Destroyed, Kubeconfigs: o.kubeconfigs(),
		Snapshot: preflight.Snapshot{Path: o.Source, Input: o.input, Progress: reporter},
	}

	if plan != nil {
		d := &plan.Decision
		request.Snapshot.Path = d.Snapshot.Path
		request.Snapshot.SHA256 = d.Snapshot.SHA256
		request.OldUnknown = len(d.EarlierMembers()) == 0
		if o.uploaded && plan.Node.Mode != "" { // staging hashes it before the signal to continue
			o.input.Sums.Database = d.Snapshot.SHA256
		}
		if o.WithoutSnapshot {
			request.Snapshot.Elsewhere = true
			request.Snapshot.Size = d.Snapshot.Size
			request.Snapshot.Path = filepath.Join(o.StateDir, "uploads", d.Snapshot.SHA256+".db")
			if o.Excerpt != "" {
				if err := json.Unmarshal([]byte(o.Excerpt), &request.Snapshot.Excerpt); err != nil {
					return nil, nil, exitcode.Usage(fmt.Errorf("--excerpt: %w", err))
				}
			}
		}
	}

	request.Unplanned = plan == nil || plan.Node.Empty()
	if !request.Unplanned {
		if err := addPlannedChanges(&request, plan); err != nil {
			return nil, nil, err
		}
	}

	checks := preflight.Checks(request)
	if !facts.Root { // the other checks would only fail because of missing permissions
		checks = slices.DeleteFunc(checks, func(c preflight.Check) bool { return c.Name != "IsPrivilegedUser" })
	}

	if o.awaited {
		checks, o.postponed = preflight.Split(checks)
	}

	report, err := preflight.Evaluate(ctx, checks, o.IgnorePreflight)
	if errors.Is(err, preflight.ErrIgnore) {
		return nil, nil, exitcode.Usage(err)
	}
	if err == nil {
		err = makeErr
	}

	if plan != nil {
		plan.Checks = report
	}
	return plan, report, err
}

// checkPostponed runs the checks that had to wait for the snapshot.
func (o *NodePlanOptions) checkPostponed(ctx context.Context) error {
	_, err := preflight.Evaluate(ctx, o.postponed, o.IgnorePreflight)
	return err
}

// addPlannedChanges adds the new cluster, directories and manifests of a plan to the request for the checks.
func addPlannedChanges(request *preflight.Request, plan *noderestore.Plan) error {
	d := &plan.Decision
	p := &plan.Node
	cluster, err := d.Cluster()
	if err != nil {
		return err
	}

	request.Cluster = cluster
	request.TargetVersion = d.TargetVersion
	request.Destroyed = d.Gone()
	request.Split = len(d.OldClusters) > 0
	request.DataDir = p.NewData
	request.WALDir = p.NewWAL
	request.Swap = p.Mode == noderun.ModeSwap
	request.Parking = p.Parked
	request.Noted = d.Snapshot.DataDir
	request.Version = d.Snapshot.Kubernetes
	request.Replaces = d.Replaces()
	request.Next = map[string]staticpod.File{}
	for _, r := range p.Replacements {
		request.Next[r.Component] = staticpod.File{Path: r.Component + ".yaml from " + r.Source, Manifest: r.Manifest}
	}
	return nil
}

// warn prints the warnings of the checks.
func (o *NodePlanOptions) warn(report *preflight.Report) {
	if report == nil {
		return
	}
	for _, r := range report.Results {
		if r.Severity == preflight.Warning {
			fmt.Fprintf(o.Streams.ErrOut, "warning: %s: %s\n", r.Check, output.Clean(r.What))
		}
	}
}

// load sets the snapshot, and reads the plan if the source is one. That plan gets the path of the snapshot on this node,
// because the journal stores it for a resume. The caller has to close the snapshot.
func (o *NodePlanOptions) load(ctx context.Context) error {
	file := cli.PlanFile{Path: o.Source, In: o.Streams.In, Given: o.given, Invalid: noderestore.ErrPlan}
	text, err := file.Read(ctx)
	if err != nil {
		return err
	}
	if text == nil {
		o.input = &snapshot.Input{Path: o.Source, SkipHashCheck: o.Snapshot.SkipHashCheck, AllowCorrupt: o.Snapshot.AllowCorrupt}
		return nil
	}

	plan, err := noderestore.Decode(text)
	if err != nil {
		return err
	}
	if plan.Node.Mode == "" {
		plan.Node.Mode = noderun.Mode(o.Mode)
	} else if err := file.Refuse("data-dir-mode"); err != nil {
		return err
	}

	if !o.WithoutSnapshot {
		path, err := o.Archives.File(ctx, cmp.Or(o.Snapshot.Path, plan.Decision.Snapshot.Path))
		if err != nil {
			return err
		}
		if plan.Decision.Snapshot.Path, err = filepath.Abs(path); err != nil {
			return err
		}
	}

	o.stored = plan
	o.input = plan.Input()
	return nil
}

// make returns the stored plan with its part for this node, or else a plan for the snapshot.
func (o *NodePlanOptions) make(ctx context.Context, facts *node.Facts) (*noderestore.Plan, error) {
	if o.stored != nil {
		return o.stored, o.stored.Adopt(ctx, facts, o.input)
	}

	if err := o.needsEtcd(facts, hint.Plugin("plan", o.Source)); err != nil {
		return nil, err
	}
	return noderestore.Make(ctx, facts, noderestore.Request{
		Snapshot: o.input, Members: o.Members, Destroyed: o.Destroyed, Mode: noderun.Mode(o.Mode),
		Downgrade: o.Downgrade, ManifestsOf: o.manifestsOf, RollbackOf: o.rollbackOf, Now: time.Now(),
	})
}

// planReport prints a plan. Its JSON is the plan itself with the results of the checks, so that node
// restore can read it.
type planReport struct {
	plan   *noderestore.Plan
	checks *preflight.Report
	now    time.Time
}

// MarshalJSON encodes the plan.
func (r planReport) MarshalJSON() ([]byte, error) { return json.Marshal(r.plan) }

func (r planReport) Words() string {
	var p output.Page
	d := &r.plan.Decision
	part := &r.plan.Node
	p.Section("Restore of %s", d.Snapshot.Path)
	p.Fact("Snapshot:", "%s, from %s, db sha256 %.12s", output.Size(d.Snapshot.Size), results.SnapshotDate(d.Snapshot, r.now), d.Snapshot.SHA256)
	p.Fact("Members:", "%s", results.SpacedMembers(d.InitialCluster))
	p.Fact("Cluster:", "%s (new)", d.ClusterID)

	p.Section("Revision")
	for _, f := range d.Proof.Facts() {
		p.Fact(results.FactName(f.Name), "%s", f.Value)
	}
	p.Fact("Data loss:", "%s", results.LostWords(d))

	if part.OldData == "" {
		p.Section("On this node, whose API server uses an external etcd")
	} else {
		p.Section("On this node, member %s", part.Member)
		p.Fact("Old data:", "%s", results.OldPathWords(part, part.OldData))
		p.Fact("New data:", "%s", part.NewData)
	}
	if part.OldWAL != "" {
		p.Fact("Old WAL:", "%s", results.OldPathWords(part, part.OldWAL))
		p.Fact("New WAL:", "%s", part.NewWAL)
	}
	for _, e := range part.Edits {
		p.Fact("etcd.yaml:", "volume %s: hostPath %s becomes %s", e.Volume, e.From, e.To)
	}
	if part.Mode == noderun.ModeSwap {
		p.Fact("Mode:", "the two directories swap names; the paths in etcd's configuration do not change")
		if part.Why != "" {
			p.Fact("Reason:", "%s", part.Why)
		}
	}

	p.Fact("Other files:", "%s", results.ForeignWords(part))
	p.Fact("Serving now:", "%s", served(part.Served))

	if d.Replaces() {
		p.Section("%s", results.ReplacementsTitle(d))
		results.PrintReplacements(&p, part.Member, part)
	}
	if d.Downgrade != "" {
		results.PrintNotRestored(&p)
	}

	r.checked(&p)
	for _, note := range r.plan.Notes {
		p.Line("Note: %s", note)
	}
	results.PrintPause(&p, d.ClusterAPI)
	return p.String()
}

// checked adds the results of the checks that are not ok.
func (r planReport) checked(p *output.Page) {
	if r.checks == nil {
		return
	}

	ok := 0
	for _, c := range r.checks.Results {
		if c.Severity == preflight.OK {
			ok++
		}
	}

	p.Section("Checks: %d of %d passed", ok, len(r.checks.Results))
	for _, c := range r.checks.Results {
		if c.Severity == preflight.Warning || c.Severity == preflight.Skipped {
			p.Fact(output.Label(string(c.Severity)), "%s: %s", c.Check, c.What)
			p.Hint(c.Hint)
		}
	}
}

func served(s noderun.Served) string {
	word := map[bool]string{true: "yes", false: "no"}
	return fmt.Sprintf("etcd %s, API server %s", word[s.Etcd], word[s.API])
}

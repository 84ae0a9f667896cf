package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdPlan returns the command "plan".
func NewCmdPlan(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := newPlanOptions(streams, opts)
	cmd := &cobra.Command{
		Use:         "plan SNAPSHOT|PLAN",
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Short:       "Show what a restore would lose and change",
		Long: `Show what the restore of a snapshot would lose, how long it would take, and what
it would change on each node. The command also runs all preflight checks on all
nodes. Nothing is changed, except that --downgrade pulls missing images.

All control-plane nodes and hosts of etcd take part. One that does not answer
may still be running. Repair its connection, or make sure that it is off and
exclude it with --exclude-node. If the excluded nodes could form a quorum of the
old cluster, plan refuses. Then confirm with --assert-destroyed that members are
destroyed. Do this only if you know from the console or the cloud provider that
the disk of the machine no longer exists. If such a machine runs again, there
are two clusters, and both accept writes.

With -o json, the output is a plan file for run. A given PLAN is compared with
the current state of the nodes, and refused if that has changed.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Integrity, exitcode.Refused, exitcode.Interrupted),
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
	shared.ClusterOptions
	ChoiceOptions
	Source          string // path of a snapshot or a plan
	Snapshot        string // current path of the plan's snapshot
	Mode            string
	Destroyed       []string
	SkipHashCheck   bool
	IgnorePreflight []string
	Downgrade       bool

	manifestsOf string // ID of a restore whose replaced manifests return
	given       func(flag string) bool
}

func newPlanOptions(streams shared.Streams, opts *shared.Options) *PlanOptions {
	return &PlanOptions{
		ClusterOptions: shared.ClusterOptions{Options: opts, Streams: streams, Pods: shared.PodOptions{Replaces: true}},
		given:          func(string) bool { return false },
	}
}

// AddFlags adds the flags to fs.
func (o *PlanOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.ChoiceOptions.AddFlags(fs)
	fs.StringVar(&o.Snapshot, "snapshot", "", "current path `FILE` of the plan's snapshot, if it was moved")
	fs.StringVar(&o.Mode, "data-dir-mode", "", "`MODE`: manifest (point etcd.yaml at the new directory) or swap (exchange the directories); default: the mode that the next kubeadm upgrade supports")
	fs.StringArrayVar(&o.Destroyed, "assert-destroyed", nil, "confirm that the old member `NAME` (or its host, peer URL or ID) will never run with its data again (repeatable)")
	fs.BoolVar(&o.SkipHashCheck, "skip-hash-check", false, "accept a copy of a database, which has no hash, after checking its structure")
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "`CHECKS` whose errors are only warnings, or all")
	fs.BoolVar(&o.Downgrade, "downgrade", false, shared.DowngradeUsage)
	o.given = fs.Changed
}

func (o *PlanOptions) registerCompletion(cmd *cobra.Command) error {
	return errors.Join(
		registerNodes(&o.ClusterOptions, cmd),
		cmd.RegisterFlagCompletionFunc("data-dir-mode", cobra.FixedCompletions(shared.Modes(), cobra.ShellCompDirectiveNoFileComp)),
		cmd.RegisterFlagCompletionFunc("ignore-preflight-errors", cobra.FixedCompletions(append(preflight.Names(), preflight.All), cobra.ShellCompDirectiveNoFileComp)),
	)
}

// Validate reports invalid and conflicting flags.
func (o *PlanOptions) Validate() error {
	if o.Mode != "" && !slices.Contains(shared.Modes(), o.Mode) {
		return fmt.Errorf("--data-dir-mode must be %s, not %q", strings.Join(shared.Modes(), " or "), o.Mode)
	}
	return o.ClusterOptions.Validate()
}

// Run prints the plan, even if the checks fail.
func (o *PlanOptions) Run(ctx context.Context) error {
	work, err := o.prepare(ctx)
	if err != nil {
		return err
	}
	defer work.leave(o)
	err = o.ask(ctx, work, o.Format == shared.Text)
	if ctx.Err() != nil || errors.Is(err, noderestore.ErrDowngrade) { // then there is nothing to plan
		return err
	}
	if o.Format == shared.Text || err == nil {
		report := work.report()
		if err == nil {
			report.next = o.Command("run " + output.Quote(o.Source) + o.decided())
			if report.beforeUpgrade() {
				report.back = o.Command("plan " + output.Quote(work.plan.Decision.Snapshot.Path) + decisions(work.plan) + " --downgrade")
			}
		}
		if err := o.Print(o.Streams.Out, report); err != nil {
			return err
		}
	}
	return err
}

// clusterWork is a plan with its nodes.
type clusterWork struct {
	*shared.Nodes
	plane    *topology.ControlPlane
	plan     *recovery.Plan
	ways     recovery.Nodes // connections to the nodes, by member
	snapshot string         // local path
	file     *snapshot.File // the open snapshot
	loss     *objectLoss    // nil if it was not computed
	asked    bool           // the nodes have checked the plan
}

// leave closes the connections and the snapshot.
func (w *clusterWork) leave(o *PlanOptions) {
	if w.Nodes != nil {
		o.Leave(w.Nodes)
	}
	if w.file != nil {
		w.file.Close()
	}
}

func (w *clusterWork) report() clusterPlanReport {
	return clusterPlanReport{
		plan: w.plan, now: w.plane.Time, loss: w.loss, asked: w.asked,
		serves: w.plane.Verdict.Serving >= max(w.plane.Verdict.Quorum, 1), onlyEtcd: !hasAPIServer(w.plane),
	}
}

// decided returns the flags with which the plan was made, for a command that the user can paste.
func (o *PlanOptions) decided() (flags string) {
	add := func(flag string, values ...string) {
		for _, v := range values {
			flags += " --" + flag + " " + output.Quote(v)
		}
	}
	add("exclude-node", o.ExcludeNode...)
	add("assert-destroyed", o.Destroyed...)
	add("ignore-preflight-errors", o.IgnorePreflight...)
	for _, f := range []struct{ flag, value string }{{"members", o.Members}, {"snapshot", o.Snapshot}, {"data-dir-mode", o.Mode}} {
		if o.given(f.flag) {
			add(f.flag, f.value)
		}
	}
	if o.SkipHashCheck {
		flags += " --skip-hash-check"
	}
	if o.Downgrade {
		flags += " --downgrade"
	}
	return flags
}

// decisions returns the flags with which a plan in a file was made.
func decisions(p *recovery.Plan) string {
	o := PlanOptions{Destroyed: p.Decision.Destroyed, SkipHashCheck: p.Decision.Snapshot.SkipHashCheck, given: func(string) bool { return false }}
	o.ExcludeNode, o.Downgrade = p.Excluded, p.Decision.Downgrade != ""
	return o.decided()
}

// prepare reads the snapshot, connects to the nodes, and makes or reads the plan. It finds all errors
// that need no request to the nodes' checks. The caller has to call leave.
func (o *PlanOptions) prepare(ctx context.Context) (_ *clusterWork, err error) {
	plan, err := o.planFile()
	if err != nil {
		return nil, err
	}
	w := &clusterWork{plan: plan, snapshot: o.Source}
	choice := o.Choice()
	if plan != nil {
		w.snapshot = plan.Decision.Snapshot.Path
		choice.Exclude = plan.Excluded
	}
	if o.Snapshot != "" {
		w.snapshot = o.Snapshot
	}
	if w.snapshot, err = o.Archives.File(ctx, w.snapshot); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			w.leave(o)
		}
	}()
	if err := o.verify(ctx, w); err != nil {
		return nil, err
	}
	defer o.Waiting("the nodes to report their state")()
	if w.Nodes, err = connect(ctx, &o.ClusterOptions); err != nil {
		return nil, err
	}
	if w.plane, err = survey(ctx, &o.ClusterOptions, w.Nodes, shared.NodeTimeout, choice); err != nil {
		return nil, err
	}
	if err := cmp.Or(w.plane.Check(), o.checkRuns(w.plane)); err != nil {
		return nil, err
	}
	request := o.request(w)
	if plan != nil {
		err := plan.CheckUnchanged(request)
		if !errors.Is(err, preflight.ErrTwoQuorums) { // a new plan would have the same problem
			err = output.WithHint(err, "make a new plan: %s", o.Command("plan "+output.Quote(w.snapshot)+decisions(plan)))
		}
		return w, err
	}
	if w.plan, err = recovery.Make(ctx, request); err != nil {
		return nil, err
	}
	w.plan.Decision.Snapshot.Path = o.Archives.Name(w.plan.Decision.Snapshot.Path)
	return w, nil
}

// checkRuns returns an error while another run is unfinished. Each node checks that, too, but can only
// suggest commands for itself.
func (o *PlanOptions) checkRuns(plane *topology.ControlPlane) error {
	if !slices.ContainsFunc(plane.Runs, func(r topology.Run) bool { return !plane.Node(r.Node).Excluded }) {
		return nil
	}
	status := StatusOptions{ClusterOptions: o.ClusterOptions}
	return output.WithHint(fmt.Errorf("%w: %s", journal.ErrUnfinished, plane.Verdict.Message), "%s", strings.Join(status.Commands(plane), "\n  or: "))
}

// ask lets the nodes complete and check the plan. If loss is set, it compares the objects in the
// snapshot with the live objects at the same time.
func (o *PlanOptions) ask(ctx context.Context, w *clusterWork, loss bool) error {
	defer o.Waiting("the nodes to check the plan, and the API server to list its objects")()
	var comparing sync.WaitGroup
	defer comparing.Wait()
	switch {
	case !loss:
	case w.plane.Verdict.State == topology.StateLost:
		w.loss = &objectLoss{unknown: "they are missing in etcd, and the API server may answer from its cache"}
	default:
		silent := ""
		if v := &w.plane.Verdict; v.Serving < v.Quorum { // without a quorum, an API server accepts requests for objects, but does not answer them
			silent = w.plane.KubernetesErr
		}
		comparing.Go(func() { w.loss = o.objectLoss(ctx, w.file, silent) })
	}
	excerpt, err := preflight.ExcerptOf(ctx, w.file)
	if err != nil {
		return err
	}
	if to := w.plan.Decision.Downgrade; to != "" {
		w.plan.Kubelets = findKubelets(ctx, &o.ClusterOptions, to, w.plane.KubernetesErr)
	}
	w.asked = true
	return w.plan.Ask(ctx, w.ways, recovery.AskOptions{Mode: o.Mode, Ignore: o.IgnorePreflight, Excerpt: excerpt, File: w.file})
}

// planFile reads the plan if the source is one. Flags that contradict the plan are an error.
func (o *PlanOptions) planFile() (*recovery.Plan, error) {
	planned, err := shared.IsPlan(o.Source)
	switch {
	case err != nil:
		return nil, err
	case !planned && o.Snapshot != "":
		return nil, exitcode.Usage(fmt.Errorf("--snapshot can only be used with a plan, and %s is not a plan", o.Source))
	case !planned:
		return nil, nil
	}
	if o.Downgrade {
		return nil, exitcode.Usage(output.WithHint(fmt.Errorf("%s is a plan, and --downgrade cannot change a plan", o.Source),
			"if the plan was made with this flag, omit it; otherwise name the snapshot instead of the plan"))
	}
	for _, flag := range []string{"exclude-node", "members", "assert-destroyed", "skip-hash-check", "data-dir-mode"} {
		if o.given(flag) {
			return nil, exitcode.Usage(output.WithHint(fmt.Errorf("%s is a plan, and --%s cannot change a plan", o.Source, flag), "omit the flag, or make another plan"))
		}
	}
	text, err := os.ReadFile(o.Source)
	if err != nil {
		return nil, err
	}
	if text, err = yaml.YAMLToJSON(text); err != nil { // JSON is valid YAML
		return nil, fmt.Errorf("%w: %w", recovery.ErrPlan, err)
	}
	return recovery.Decode(text)
}

// verify opens the snapshot and checks it completely before it is copied to the nodes.
func (o *PlanOptions) verify(ctx context.Context, w *clusterWork) error {
	var err error
	w.file, err = snapshot.OpenContext(ctx, w.snapshot)
	if w.plan != nil && errors.Is(err, fs.ErrNotExist) {
		return output.WithHint(err, "if it was moved, give its new path: --snapshot FILE")
	}
	if err != nil {
		return err
	}
	reporter := o.Reporter(o.Streams)
	defer reporter.Finish()
	report, err := w.file.Verify(ctx, reporter)
	if err != nil {
		return err
	}
	if err := report.Verdict(o.SkipHashCheck || w.plan != nil && w.plan.Decision.Snapshot.SkipHashCheck); err != nil {
		return err
	}
	if w.plan != nil && report.SHA256 != w.plan.Decision.Snapshot.SHA256 {
		return output.WithHint(fmt.Errorf("%w: the SHA-256 of %s is %s, but %s in the plan", restore.ErrOther, w.snapshot, report.SHA256, w.plan.Decision.Snapshot.SHA256), "give the snapshot for which the plan was made: --snapshot FILE")
	}
	return nil
}

// request returns the input for the plan from the flags and the reports of the nodes. It also sets
// w.ways.
func (o *PlanOptions) request(w *clusterWork) recovery.Request {
	request := recovery.Request{
		File: w.file, SkipHashCheck: o.SkipHashCheck, Destroyed: o.Destroyed, Downgrade: o.Downgrade, ManifestsOf: o.manifestsOf,
		Nodes: map[string]topology.Report{}, Now: time.Now(),
		Rejoin: func(name string) string { return rejoinCommand(&o.ClusterOptions, w.plane, name) },
	}
	w.ways = recovery.Nodes{}
	for _, n := range w.plane.Nodes {
		switch {
		case n.Excluded:
			request.Excluded = append(request.Excluded, n.Name)
			if n.Report != nil {
				request.Others = append(request.Others, *n.Report)
			}
		case n.Report != nil:
			member := cmp.Or(n.Report.Etcd.Name, n.Name) // only kubeadm gives the member the name of its node
			request.Nodes[member] = *n.Report
			for _, way := range w.All {
				if way.Name() == n.Host {
					w.ways[member] = way
				}
			}
		}
	}
	return request
}

// clusterPlanReport prints a plan. Its JSON is the plan itself, so that run can read it.
type clusterPlanReport struct {
	plan *recovery.Plan
	now  time.Time
	loss *objectLoss
	next string // command to run next, or ""
	back string // command that plans a downgrade instead; "" unless the snapshot is from before an upgrade

	asked    bool // the nodes have checked the plan
	serves   bool // etcd is serving with a quorum
	onlyEtcd bool // no node has an API server
}

// MarshalJSON encodes the plan.
func (r clusterPlanReport) MarshalJSON() ([]byte, error) { return json.Marshal(r.plan) }

func (r clusterPlanReport) Words() string {
	var p shared.Page
	plan, d := r.plan, &r.plan.Decision
	p.Section("Restore of %s on %s", d.Snapshot.Path, shared.AndList(plan.Names()))
	p.Fact("loses", "%s", r.lost())
	p.Fact("downtime", "%s", r.downtime())
	p.Fact("Kubernetes", "%s", r.version())
	r.loss.print(&p)
	p.Section("Plan")
	p.Fact("run", "%s", plan.ID())
	p.Fact("snapshot", "%s, from %s (%s ago), db sha256 %.12s", output.Size(d.Snapshot.Size), d.Snapshot.Taken.Format(time.DateTime)+"Z", shared.Ago(r.now.Sub(d.Snapshot.Taken)), d.Snapshot.SHA256)
	p.Fact("cluster", "%s (new), for etcd %s", d.ClusterID, d.TargetVersion)
	p.Fact("left out", "%s", strings.Join(plan.Excluded, ", "))
	if len(d.Destroyed) > 0 {
		p.Fact("destroyed", "%s, according to you: never start them with the old data", shared.AndList(d.Destroyed))
	}
	p.Section("Revision")
	for _, f := range d.Proof.Facts() {
		p.Fact(shared.FactName(f.Name), "%s", f.Value)
	}
	p.Section("On the nodes")
	r.each(&p, func(name string) string { return onNode(plan.Nodes[name]) })
	r.replaced(&p)
	p.Section("Estimates")
	e := plan.Estimates
	p.Fact("upload", "%s to all nodes, compressed in transit", output.Size(e.UploadBytes))
	p.Fact("space", "%s on each node; free: %s", output.Size(e.SpaceBytes), r.free())
	r.checked(&p)
	if len(plan.Notes) > 0 {
		p.Section("Notes")
	}
	for _, note := range plan.Notes {
		text, commands, _ := strings.Cut(note, "\n")
		p.Fold("  - ", "    ", text)
		for command := range strings.Lines(commands) {
			p.Command("  " + strings.TrimSpace(command))
		}
	}
	if r.next != "" {
		p.Section("next:")
		if r.back != "" {
			p.Command("# to undo the upgrade, too:")
			p.Command(r.back)
			p.Command("# to restore only the data:")
		}
		p.Command(r.next)
	}
	return p.String()
}

// replaced adds the manifests that the nodes get, and what a downgrade leaves to the user.
func (r clusterPlanReport) replaced(p *shared.Page) {
	d := &r.plan.Decision
	if !d.Replaces() {
		return
	}
	p.Section("%s", shared.ReplacementsTitle(d))
	for _, name := range r.plan.Names() {
		if part := r.plan.Nodes[name]; part.Empty() {
			p.Fact(name, "not known")
		} else {
			p.Replacements(name, &part)
		}
	}
	for _, name := range r.plan.Excluded {
		p.Fact(name, "is left out: before it rejoins, give it the manifests of the same version yourself")
	}
	if d.Downgrade != "" {
		p.NotRestored()
		printKubelets(p, r.plan.Kubelets, d.Downgrade)
	}
}

// version returns what the restore does to the version of Kubernetes, or "" if there was no upgrade.
func (r clusterPlanReport) version() string {
	switch d := &r.plan.Decision; {
	case d.Downgrade != "":
		return "returns to " + d.Downgrade
	case r.beforeUpgrade():
		return "was upgraded after this snapshot of " + d.Snapshot.Kubernetes + ", and keeps its new version without --downgrade"
	}
	return ""
}

// beforeUpgrade reports whether a node has found that the snapshot is from before its upgrade.
func (r clusterPlanReport) beforeUpgrade() bool {
	for _, report := range r.plan.Checks {
		if slices.ContainsFunc(report.Results, func(c preflight.Result) bool { return strings.HasSuffix(c.Hint, "--downgrade") }) {
			return true
		}
	}
	return false
}

// each adds a fact for each node, or only one if it is the same for all nodes.
func (r clusterPlanReport) each(p *shared.Page, of func(name string) string) {
	names := r.plan.Names()
	same := !slices.ContainsFunc(names, func(name string) bool { return of(name) != of(names[0]) })
	if same && len(names) > 1 {
		p.Fact("each node", "%s", of(names[0]))
		return
	}
	for _, name := range names {
		p.Fact(name, "%s", of(name))
	}
}

// stakes repeats the loss and the downtime before the confirmation, because the start of the plan may
// have scrolled away.
func (r clusterPlanReport) stakes() string {
	var p shared.Page
	if r.serves {
		p.Line("etcd is serving with a quorum: a restore is only needed to go back to the snapshot.")
	}
	if gone := r.plan.Decision.Destroyed; len(gone) > 0 {
		p.Line("You have confirmed that %s will never start with the old data: power a machine on only to rejoin, one at a time.", shared.AndList(gone))
	}
	if text := r.version(); text != "" {
		p.Line("Kubernetes %s.", text)
	}
	p.Line("The restore loses %s. It takes %s.", shared.Joined(", and ", r.lost(), r.loss.namespaces()), r.downtime())
	return p.String()
}

// downtime returns how long the restore interrupts the clients.
func (r clusterPlanReport) downtime() string {
	without := "any API server"
	if r.onlyEtcd {
		without = "etcd"
	}
	return fmt.Sprintf("about %.0f s without %s", r.plan.Estimates.DowntimeSeconds, without)
}

// lost returns the loss in revisions and in time.
func (r clusterPlanReport) lost() string {
	text := shared.LostWords(&r.plan.Decision)
	l := r.plan.Loss
	if n, known := r.plan.Decision.Lost(); known && n > 0 && l.WindowSeconds > 0 {
		text += fmt.Sprintf(": all writes in the %s between it and %s", shared.Ago(time.Duration(l.WindowSeconds)*time.Second), l.NewestTime.UTC().Format(time.DateTime)+"Z")
	}
	return text
}

// onNode describes the changes to the directories of a node.
func onNode(p noderestore.Part) string {
	switch {
	case p.Member == "":
		return "not asked"
	case p.OldData == "":
		return "no etcd: the API server is stopped until the members serve the new data"
	case p.Mode == noderestore.ModeSwap:
		text := fmt.Sprintf("%s and the new %s swap names", p.OldData, p.NewData)
		if p.Why != "" {
			text += ", because " + p.Why
		}
		return text
	}
	text := fmt.Sprintf("%s moves aside at the end; new %s", p.OldData, p.NewData)
	if p.NewWAL != "" {
		text += fmt.Sprintf(", log %s", p.NewWAL)
	}
	return text
}

func (r clusterPlanReport) free() string {
	var words []string
	for _, name := range r.plan.Names() {
		free := "unknown"
		if bytes, known := r.plan.Estimates.FreeBytes[name]; known {
			free = output.Size(bytes)
		}
		words = append(words, name+" "+free)
	}
	return strings.Join(words, ", ")
}

// checked adds the results of the checks. If several nodes have the same result, it is printed once.
func (r clusterPlanReport) checked(p *shared.Page) {
	type outcome struct{ severity, text, hint string }
	var order []outcome
	by := map[outcome][]string{}
	p.Section("Checks")
	r.each(p, func(name string) string { return r.tally(name) })
	for _, name := range r.plan.Names() {
		report := r.plan.Checks[name]
		if report == nil {
			continue
		}
		for _, c := range report.Results {
			if c.Severity == preflight.Warning || c.Severity == preflight.Error {
				s := outcome{string(c.Severity), c.Check + ": " + c.What, c.Hint}
				if c.Severity == preflight.Error {
					s.hint = "" // the error below contains it
				}
				if !slices.Contains(order, s) {
					order = append(order, s)
				}
				by[s] = append(by[s], name)
			}
		}
	}
	for _, s := range order {
		p.Fact(s.severity, "%s: %s", strings.Join(by[s], ", "), s.text)
		p.Hint(s.hint)
	}
}

// tally returns the number of results of a node, by severity. It includes the names of the skipped
// checks, so that the numbers add up.
func (r clusterPlanReport) tally(name string) string {
	report := r.plan.Checks[name]
	switch {
	case report == nil && r.asked:
		return "see the error below"
	case report == nil:
		return "not run"
	}
	passed, skips, skipped := 0, 0, []string{}
	for _, c := range report.Results {
		switch c.Severity {
		case preflight.OK:
			passed++
		case preflight.Skipped:
			skips++
			if !slices.Contains(skipped, c.Check) { // a check can be skipped for several reasons
				skipped = append(skipped, c.Check)
			}
		}
	}
	text := fmt.Sprintf("%d of %d passed", passed, len(report.Results))
	if skips > 0 {
		text += fmt.Sprintf(", %d skipped: %s", skips, shared.AndList(skipped))
	}
	return text
}

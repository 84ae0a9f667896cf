package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdReport returns the command "report".
func NewCmdReport(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &ReportOptions{ClusterOptions: &shared.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "report [RUN [FILE]]",
		Short: "Write a report of a restore, with all steps and times",
		Long: `Write a report of a restore in Markdown: the decision and its evidence, the lost
data, the downtime of the control plane, the steps of all nodes in order of
time, and the current result of the checks. RUN is the ID of a restore or the
name of a run, by default the last restore on any node. The report contains
names and addresses, but no secrets.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Refused),
		Example: `  kubectl etcd-restore report 20261126T120000Z-4f2a incident.md \
    --ssh root@cp1,root@cp2,root@cp3`,
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 2 {
				return command.UsageError(cmd, fmt.Errorf("at most RUN and FILE expected, got %d arguments", len(args)))
			}
			return nil
		},
		ValidArgsFunction: func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) == 1 { // FILE
				return nil, cobra.ShellCompDirectiveDefault
			}
			return shared.CompleteOnce(completeRuns(o.ClusterOptions))(cmd, args, begun)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), shared.RunArgument(args), shared.RunArgument(args[min(1, len(args)):]))
		},
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// ReportOptions contains the flags of report.
type ReportOptions struct {
	*shared.ClusterOptions
	NoCheck bool
}

// AddFlags adds the flags to fs.
func (o *ReportOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	fs.BoolVar(&o.NoCheck, "no-check", false, "omit the current results of the checks")
}

// Run writes the report.
func (o *ReportOptions) Run(ctx context.Context, run, file string) error {
	nodes, err := connect(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer nodes.Close()
	if run == "" {
		if run, err = lastRestore(ctx, nodes); err != nil {
			return output.WithHint(err, "a report describes a restore; for the current state, run: %s", o.Command("status"))
		}
	}
	r := restoreReport{TypeMeta: shared.Kind("RestoreReport"), Run: run, Time: time.Now().UTC().Truncate(time.Second), Nodes: []reportedNode{}}
	if err := r.ask(ctx, nodes); err != nil {
		return err
	}
	if !o.NoCheck {
		if r.Checks, err = checkNodes(ctx, nodes, run, proof.Scope{}); err != nil {
			return err
		}
	}
	if file == "" {
		return o.Print(o.Streams.Out, r)
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return output.WithHint(fmt.Errorf("%w: %s", newfile.ErrExists, file), "name another file")
	} else if err != nil {
		return err
	}
	return errors.Join(o.Print(f, r), f.Close())
}

// lastRestore returns the ID of the last restore on any node.
func lastRestore(ctx context.Context, nodes *shared.Nodes) (string, error) {
	lists, errs := askAll[shared.RunList](ctx, nodes.All, "node", "runs", "-o", "json")
	last := ""
	for _, list := range lists {
		for _, r := range list.Items {
			if r.Plan != nil && !r.IsA(noderejoin.Kind) {
				last = max(last, r.DecisionID) // an ID starts with its time
			}
		}
	}
	if last == "" {
		return "", errors.Join(append(errs, fmt.Errorf("%w: no node knows of a restore", journal.ErrNoRun))...)
	}
	return last, ctx.Err()
}

// restoreReport is the output of report -o json.
type restoreReport struct {
	shared.TypeMeta
	Run      string                `json:"run"`
	Time     time.Time             `json:"time"` // when the report was written
	Decision *noderestore.Decision `json:"decision,omitempty"`
	Nodes    []reportedNode        `json:"nodes"`
	Silent   []string              `json:"silent"` // nodes without data about the run, and the reason
	Checks   *proof.Report         `json:"checks,omitempty"`
}

// reportedNode describes the run on one node.
type reportedNode struct {
	Node string `json:"node"`
	shared.RunReport
}

// ask asks all nodes about the run. Some nodes may not know it.
func (r *restoreReport) ask(ctx context.Context, nodes *shared.Nodes) error {
	told, errs := askAll[shared.RunReport](ctx, nodes.All, "node", "runs", "-o", "json", "--", r.Run)
	if err := ctx.Err(); err != nil {
		return err
	}
	r.Silent = []string{}
	for i, n := range nodes.All {
		if errs[i] != nil {
			r.Silent = append(r.Silent, fmt.Sprintf("%s: %v", n.Name(), plainExit(errs[i])))
			continue
		}
		name := n.Name()
		if told[i].Plan != nil {
			name = told[i].Member
		}
		r.Nodes = append(r.Nodes, reportedNode{name, told[i]})
		if r.Decision == nil {
			r.Decision = told[i].Decision
		}
	}
	for _, f := range nodes.Failed {
		r.Silent = append(r.Silent, fmt.Sprintf("%s: %v", f.Name, f.Err))
	}
	if len(r.Nodes) == 0 {
		return errors.Join(errs...)
	}
	return nil
}

// plainExit returns the error of a node without the name of the node.
func plainExit(err error) error {
	if exit := (*transport.ExitError)(nil); errors.As(err, &exit) && exit.Message != "" {
		return errors.New(exit.Message)
	}
	return err
}

// Words returns the report as Markdown.
func (r restoreReport) Words() string {
	var m markdown
	m.line("# Restore of etcd: %s", r.Run)
	m.line("")
	m.line("Written %s. All times are UTC, by the clock of each node.", stamp(r.Time))
	r.summary(&m)
	r.decision(&m)
	r.durations(&m)
	r.timeline(&m)
	r.checks(&m)
	return m.String()
}

func (r restoreReport) summary(m *markdown) {
	m.section("Summary")
	m.table("Node", "Outcome", "Started", "Ended", "Control plane down", "Run")
	for _, n := range r.Nodes {
		stopped, ready := n.down()
		down := ""
		if !stopped.IsZero() && !ready.IsZero() {
			down = fmt.Sprintf("%s (%s to %s)", round(ready.Sub(stopped)), clock(stopped), clock(ready))
		} else if !stopped.IsZero() {
			down = "since " + clock(stopped)
		}
		m.row(n.Node, n.State, moments(n.Begun), moments(n.Changed), down, n.Name)
	}
	if stopped, ready := r.down(); !ready.IsZero() {
		m.line("")
		m.line("No API server on these nodes was serving from %s to %s: **%s**.", clock(stopped), clock(ready), round(ready.Sub(stopped)))
	}
	for _, text := range r.Silent {
		m.line("")
		m.line("No data from %s", escape(text))
	}
}

// down returns the time without any API server: from the stop of the last one until the first one was
// ready again.
func (r restoreReport) down() (stopped, ready time.Time) {
	for _, n := range r.Nodes {
		s, e := n.down()
		if s.After(stopped) {
			stopped = s
		}
		if !e.IsZero() && (ready.IsZero() || e.Before(ready)) {
			ready = e
		}
	}
	if !ready.After(stopped) {
		return time.Time{}, time.Time{}
	}
	return stopped, ready
}

// down returns when the node's API server was stopped, and when it was ready again. Both are zero for a host
// that only runs etcd.
func (n reportedNode) down() (stopped, ready time.Time) {
	var d noderestore.Downtime
	for _, e := range n.Events {
		d.Take(e.Step, journal.Event(e.Event), e.Time)
	}
	if d.Ready.IsZero() && n.State == string(journal.Complete) {
		return time.Time{}, time.Time{}
	}
	return d.Stopped, d.Ready
}

func (r restoreReport) decision(m *markdown) {
	d := r.Decision
	if d == nil {
		return
	}
	m.section("Decision")
	m.table("Fact", "Value")
	m.row("snapshot", fmt.Sprintf("%s, %s, from %s", d.Snapshot.Path, output.Size(d.Snapshot.Size), stamp(d.Snapshot.Taken)))
	m.row("SHA-256 of its database", d.Snapshot.SHA256)
	m.row("members", shared.SpacedMembers(d.InitialCluster))
	m.row("cluster", d.ClusterID)
	for _, f := range d.Proof.Facts() {
		m.row(f.Name, f.Value)
	}
	m.row("lost", shared.LostWords(d))
	if d.Replaces() {
		m.row("replaced", shared.ReplacementsTitle(d))
	}
	var old []string
	for _, v := range d.Old {
		old = append(old, v.Name+" ("+v.ID+")")
	}
	m.row("previous voters", strings.Join(old, ", "))
	if len(d.Destroyed) > 0 {
		m.row("asserted to be destroyed", strings.Join(d.Destroyed, ", "))
	}
	r.byName(m)
}

// byName adds the commands that list the lost objects. They work while a node has its old data.
func (r restoreReport) byName(m *markdown) {
	at := slices.IndexFunc(r.Nodes, func(n reportedNode) bool { return n.Plan != nil && n.OldData != "" })
	if at < 0 {
		return
	}
	n := r.Nodes[at]
	if r.Decision.Snapshot.Kubernetes == "" && !slices.ContainsFunc(r.Nodes, reportedNode.hasAPIServer) { // the data may contain no objects
		return
	}
	m.line("")
	m.line("To list the lost objects, compare the old data with the cluster. `prune` removes the old data.")
	m.line("")
	m.line("```")
	m.line("sudo kubectl etcd-restore node save old.db --old-data-of %s  # on %s", output.Quote(n.Name), output.Clean(n.Node))
	if !n.hasAPIServer() { // hosts of etcd have no kubeconfig
		m.line("kubectl etcd-restore diff old.db --live  # on your workstation, with a copy of old.db")
	} else {
		m.line("sudo kubectl etcd-restore diff old.db --live --kubeconfig /etc/kubernetes/admin.conf  # on %s", output.Clean(n.Node))
	}
	m.line("```")
}

// hasAPIServer reports whether the run has stopped an API server on the node.
func (n reportedNode) hasAPIServer() bool {
	stopped, _ := n.down()
	return !stopped.IsZero()
}

// durations adds the duration of each phase on each node.
func (r restoreReport) durations(m *markdown) {
	phases := recovery.Phases() // hosts without an etcd have fewer phases
	took := make([]map[string]time.Duration, len(r.Nodes))
	m.section("Phases")
	header := []string{"Phase"}
	for i, n := range r.Nodes {
		header = append(header, n.Node)
		took[i] = map[string]time.Duration{}
		next := 0
		for _, s := range n.Steps {
			phase, _, _ := strings.Cut(s.Name, "/")
			at := slices.Index(phases, phase)
			if at < 0 { // of a rejoin or a rebuild
				at = next
				phases = slices.Insert(phases, at, phase)
			}
			next = at + 1
			took[i][phase] += 0 // a phase that has begun
			if s.Begun != nil && s.Ended != nil {
				took[i][phase] += s.Ended.Sub(*s.Begun)
			}
		}
	}
	m.table(header...)
	for _, phase := range phases {
		row, begun := []string{phase}, false
		for i := range r.Nodes {
			text := ""
			if d, is := took[i][phase]; is {
				text, begun = round(d).String(), true
			}
			row = append(row, text)
		}
		if begun {
			m.row(row...)
		}
	}
}

// timeline adds the events of all nodes, sorted by time.
func (r restoreReport) timeline(m *markdown) {
	type moment struct {
		node string
		shared.EventReport
	}
	var all []moment
	for _, n := range r.Nodes {
		for _, e := range n.Events {
			all = append(all, moment{n.Node, e})
		}
	}
	slices.SortStableFunc(all, func(a, b moment) int { return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.node, b.node)) })
	m.section("Timeline")
	m.table("Time", "Node", "Step", "Event")
	for _, e := range all {
		if e.Event == string(journal.Kept) {
			continue
		}
		text := shared.EventWords(e.Event)
		if e.Error != "" {
			text += ": " + e.Error
		}
		m.row(e.Time.Format("15:04:05.000"), e.node, e.Step, text)
	}
}

func (r restoreReport) checks(m *markdown) {
	if r.Checks == nil {
		return
	}
	m.section("Checks at the time of writing")
	m.table("Check", "State", "Evidence")
	for _, c := range r.Checks.Results {
		m.row(c.Check, string(c.State), c.Evidence)
	}
}

func round(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05") }

func clock(t time.Time) string { return t.UTC().Format("15:04:05") }

func moments(t *time.Time) string {
	if t == nil {
		return ""
	}
	return stamp(*t)
}

// markdown builds a Markdown text.
type markdown struct{ b strings.Builder }

func (m *markdown) line(format string, args ...any) { fmt.Fprintf(&m.b, format+"\n", args...) }

func (m *markdown) section(title string) { m.line("\n## %s\n", title) }

func (m *markdown) table(columns ...string) {
	m.row(columns...)
	m.b.WriteString(strings.Repeat("| --- ", len(columns)) + "|\n")
}

func (m *markdown) row(cells ...string) {
	for _, c := range cells {
		m.b.WriteString("| " + escape(c) + " ")
	}
	m.b.WriteString("|\n")
}

// escape makes a text safe for a table cell.
func escape(s string) string {
	s = output.Clean(strings.Join(strings.Fields(s), " "))
	return strings.NewReplacer(`\`, `\\`, "|", `\|`, "<", "&lt;", "*", `\*`, "_", `\_`, "`", "\\`", "[", `\[`).Replace(s)
}

func (m *markdown) String() string { return m.b.String() }

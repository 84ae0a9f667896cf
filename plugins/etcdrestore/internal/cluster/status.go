package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/iostreams"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdStatus returns the command "status".
func NewCmdStatus(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &StatusOptions{ClusterOptions: shared.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:         "status [SNAPSHOT...]",
		Args:        cobra.ArbitraryArgs,
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Short:       "Show the state of the control plane and the next steps",
		Long: `Show the state of the control plane and the commands to run next. This works
with the API servers up or down. The output contains each node with its etcd
member, kubelet and API server, and contradictions between nodes, Kubernetes and
etcd. If there is no quorum, it recommends the repair that loses the least data.
For each given snapshot, it shows what its restore would lose.

Nothing is changed. The data of serving members is compared, unless that would
delay writes: from 64 MB of data on, only check compares it. The exit code is 0
in all states. Scripts should read verdict.state from -o json: healthy,
degraded, down, split (several clusters serve), lost (etcd serves without the
cluster's data), unfinished, external or unknown.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Interrupted),
		Example: `  # With the API server up
  kubectl etcd-restore status

  # With the API server down: over ssh; what would two snapshots lose?
  kubectl etcd-restore status --ssh root@cp1,root@cp2,root@cp3 \
    a.db b.db

  # In a script
  kubectl etcd-restore status -o json | jq -r .verdict.state`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Snapshots = args
			return command.Run(cmd, o)
		},
	}
	o.AddFlags(cmd.Flags())
	command.Must(registerNodes(&o.ClusterOptions, cmd))
	return cmd
}

// StatusOptions contains the flags of status.
type StatusOptions struct {
	shared.ClusterOptions
	ChoiceOptions
	Snapshots []string
	Watch     bool
	Timeout   time.Duration

	hashes []proof.Hash // last comparison of the members' data
}

// AddFlags adds the flags to fs.
func (o *StatusOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.ChoiceOptions.AddFlags(fs)
	fs.BoolVar(&o.Watch, "watch", false, "refresh every two seconds, until Ctrl-C")
	fs.DurationVar(&o.Timeout, "timeout", shared.NodeTimeout, "how long to wait for a node to answer")
}

// Validate reports invalid and conflicting flags.
func (o *StatusOptions) Validate() error {
	if o.Timeout <= 0 {
		return errors.New("--timeout must be positive")
	}
	return o.ClusterOptions.Validate()
}

// Run shows the status.
func (o *StatusOptions) Run(ctx context.Context) error {
	o.Pods.Patience = o.Timeout
	if o.Watch {
		return o.watch(ctx)
	}
	answered := o.Waiting("the nodes and the API server to answer")
	defer answered()
	nodes, err := reachNodes(ctx, &o.ClusterOptions)
	if err != nil {
		return err
	}
	defer nodes.Close()
	status, err := o.look(ctx, nodes)
	if err != nil {
		return err
	}
	answered()
	return o.Print(o.Streams.Out, status)
}

func (o *StatusOptions) look(ctx context.Context, nodes *shared.Nodes) (clusterStatus, error) {
	told, err := hear(ctx, &o.ClusterOptions, nodes, o.Snapshots, o.Timeout)
	if err != nil {
		return clusterStatus{}, err
	}
	told.Hashes = o.hashes
	plane, err := topology.New(told, o.Choice())
	if err != nil {
		return clusterStatus{}, err
	}
	if members, revision := plane.Uncompared(); len(members) > 0 {
		told.Hashes = hashesOf(ctx, nodes, members, revision)
		if plane, err = topology.New(told, o.Choice()); err != nil {
			return clusterStatus{}, err
		}
	}
	o.hashes = plane.Hashes
	status := o.newClusterStatus(plane)
	if nodes.Why != nil {
		status.Next = append(remedy(nodes.Why), status.Next...)
	}
	return status, nil
}

// hashesOf returns the hashes of these members' data at a revision.
func hashesOf(ctx context.Context, nodes *shared.Nodes, members []*topology.Node, revision int64) (hashes []proof.Hash) {
	for _, m := range members {
		at := slices.IndexFunc(nodes.All, func(n transport.Node) bool { return n.Name() == m.Host })
		f := hashFacts(ctx, nodes.All[at:at+1], "", revision)[0]
		if len(f.Hashes) == 0 {
			f.Hashes = []proof.Hash{{Member: m.Member.ID, Error: cmp.Or(f.Error, f.Etcd.Error)}}
		}
		hashes = append(hashes, f.Hashes...)
	}
	return hashes
}

// Words returns the result as text that fits one screen. The verdict comes last, because the end of the
// output is always visible.
func (s clusterStatus) Words() string {
	var p shared.Page
	s.headWords(&p)
	s.nodeWords(&p)
	s.findingWords(&p)
	p.Section("")
	p.Fold("", "  ", strings.ToUpper(s.Verdict.State)+": "+s.Verdict.Message)
	if len(s.Next) > 0 {
		p.Line("next:")
		for _, c := range s.Next {
			p.Command(c)
		}
	}
	return p.String()
}

func (s clusterStatus) headWords(p *shared.Page) {
	name := ""
	if s.Kubernetes != nil {
		name = s.Kubernetes.Cluster
	}
	p.Section("%s, %s", shared.Joined(" ", "CONTROL PLANE", name), s.Time.Format("2006-01-02 15:04:05 MST"))
	switch k := s.Kubernetes; {
	case k != nil && len(k.Nodes) == 0:
		p.Fact("API server", "%s answers", k.Server)
	case k != nil:
		ready := 0
		for _, n := range k.Nodes {
			if n.Ready {
				ready++
			}
		}
		p.Fact("API server", "%s answers, %d of %s ready", k.Server, ready, shared.Count(len(k.Nodes), "node"))
	case s.KubernetesErr != "":
		p.Fact("API server", "%s", clip(s.KubernetesErr, 2*(shared.Columns-shared.LabelWidth)))
	}
	if s.ClusterID != "" {
		p.Fact("etcd", "cluster %s", s.ClusterID)
	}
	p.Fact("members", "%s", strings.Join(s.strangers(), ", "))
	if a := archiveOf(s.ControlPlane); a != nil {
		p.Fact("archive", "%s", clip(a.summary(), 3*(shared.Columns-shared.LabelWidth)))
	} else if url := endedArchive(s.ControlPlane); url != "" {
		p.Fact("archive", "NOT ARCHIVING: no archiver runs. The last one wrote to %s. If you want no archive: kubectl etcd-restore archive remove", url)
	}
}

// strangers returns the nodes of members whose names differ from their nodes. Plans contain the names
// of the members.
func (s clusterStatus) strangers() (words []string) {
	for _, n := range s.Nodes {
		if n.Report != nil && n.Report.Etcd.Unit != "" && n.Member != nil && n.Member.Name != n.Name {
			words = append(words, n.Member.Name+" on "+n.Name)
		}
	}
	return words
}

// clip shortens text from other programs, so that it cannot fill the screen.
func clip(text string, width int) string {
	return shared.Shorten(strings.Join(strings.Fields(text), " "), width)
}

// nodeWords adds the table of the nodes. If the only node is this machine, it adds the output of node
// status.
func (s clusterStatus) nodeWords(p *shared.Page) {
	switch {
	case len(s.Nodes) == 0:
		return
	case s.here && len(s.Nodes) == 1 && s.Nodes[0].Report != nil:
		shared.NodeWords(p, s.Nodes[0].Report)
		return
	}
	rows := [][]string{{"NODE", "ETCD", "ROLE", "REVISION", "DB", "FREE", "CERTS", "KUBELET", "API"}}
	for i := range s.Nodes {
		rows = append(rows, s.row(&s.Nodes[i]))
	}
	p.Raw("")
	p.Table(rows)
}

func (s clusterStatus) row(n *topology.Node) []string {
	state := stateWord(n.State)
	if n.Excluded {
		state = "left out"
	}
	r := n.Report
	if r == nil {
		return []string{n.Name, state, dash, dash, dash, dash, dash, dash, dash}
	}
	part := dash
	switch {
	case n.Member == nil:
		part = "none"
	case n.State == topology.Serving:
		part = shared.MemberRole(r.Health)
	case n.Member.Learner:
		part = "learner"
	}
	revision, size, free := dash, dash, dash
	if v := r.Revision(); v > 0 && n.State != topology.NoEtcd {
		revision = fmt.Sprint(v)
	}
	if r.Data.DBSize > 0 {
		size = output.Size(r.Data.DBSize)
	}
	if bytes, known := r.Data.FreeSpace(); known {
		free = output.Size(bytes)
	}
	return []string{n.Name, state, part, revision, size, free, s.expiry(r), kubeletWord(r), s.apiServer(n)}
}

// stateWord returns the text for a state in the table. JSON contains the original state.
func stateWord(s topology.State) string {
	switch s {
	case topology.Serving:
		return "serving"
	case topology.Hanging:
		return "hanging"
	case topology.Foreign:
		return "wrong data"
	case topology.Unseen:
		return "no access"
	}
	return string(s)
}

// dash is shown for a missing or unknown value.
const dash = "-"

// expiry returns the time until the first certificate expires.
func (s clusterStatus) expiry(r *topology.Report) string {
	var first *time.Time
	for _, c := range r.Certificates {
		if c.State == "bad" {
			return "BAD"
		}
		if c.Expires != nil && (first == nil || c.Expires.Before(*first)) {
			first = c.Expires
		}
	}
	if first == nil {
		return dash
	}
	return shared.Ago(first.Sub(s.Time))
}

func kubeletWord(r *topology.Report) string {
	switch k := r.Kubelet; {
	case r.Bare():
		return dash
	case !k.Running:
		return "down"
	case !k.Healthy:
		return "failing"
	}
	return "ok"
}

func (s clusterStatus) apiServer(n *topology.Node) string {
	r := n.Report
	for _, c := range r.Manifests.Components {
		switch {
		case c.Name != "kube-apiserver":
		case c.Container == nil && r.Runtime.Error != "":
			return "?"
		case c.Container == nil:
			return "none"
		case r.APIServer.Unready():
			return "unready"
		case c.Container.State == "running" && r.APIServer.ReadyError != "":
			return "up?" // it could not be asked
		case c.Container.State == "running" && (n.State != topology.Serving && n.State != topology.NoEtcd || s.Kubernetes == nil && s.KubernetesErr != ""):
			return "up?" // it runs, but its etcd does not serve, or no API server answered
		case c.Container.State == "running":
			return "up" // short, to leave room for the names of the nodes
		default:
			return cmp.Or(c.Container.State, "?")
		}
	}
	return dash
}

// mostFindings is the maximum number of findings that fit the screen.
const mostFindings = 5

func (s clusterStatus) findingWords(p *shared.Page) {
	if len(s.Findings) == 0 || s.Verdict.State == topology.StateExternal {
		return
	}
	p.Section("PROBLEMS")
	for i, f := range s.Findings {
		if i == mostFindings-1 && len(s.Findings) > mostFindings {
			p.Line("  and %d more: see -o json", len(s.Findings)-i)
			return
		}
		p.Fold("  ", "    ", clip(f.Message, 2*(shared.Columns-8)))
		if resolvedByHand(f) {
			p.Fold("    ", "    ", f.Resolve)
		}
	}
}

// resolvedByHand reports whether a finding needs more than the commands in the next steps.
func resolvedByHand(f topology.Finding) bool {
	switch f.Kind {
	case topology.NodeUnreachable, topology.EtcdExternal:
		return false
	}
	return f.Resolve != ""
}

// watchInterval is the pause between two updates.
const watchInterval = 2 * time.Second

// watch updates the status until Ctrl-C, which is not an error.
func (o *StatusOptions) watch(ctx context.Context) error {
	show := o.printNext
	if o.Format == shared.Text && iostreams.Redraws(o.Streams.Out) {
		b := shared.NewBlock(iostreams.Words(o.Streams.Out))
		_ = b.Draw("", []string{"Checking the control plane ..."}) // the first update takes a while
		show = func(s clusterStatus) error {
			return b.Draw("", strings.Split(strings.TrimSuffix(s.Words(), "\n"), "\n"))
		}
		defer iostreams.DropEcho(o.Streams.Out)
	}
	c := connection{options: o}
	defer c.close()
	for {
		err := o.watchOnce(ctx, &c, show)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(watchInterval):
		}
	}
}

// printNext prints one update after the other. It is used if the output is not a terminal.
func (o *StatusOptions) printNext(s clusterStatus) error {
	if o.Format == shared.Text {
		fmt.Fprintf(o.Streams.Out, "--- %s\n", s.Time.Format(time.RFC3339))
	}
	return o.Print(o.Streams.Out, s)
}

func (o *StatusOptions) watchOnce(ctx context.Context, c *connection, show func(clusterStatus) error) error {
	nodes, err := c.open(ctx)
	if err != nil {
		return err
	}
	status, err := o.look(ctx, nodes)
	if err != nil {
		return err
	}
	c.broken = slices.ContainsFunc(status.Nodes, func(n topology.Node) bool { return n.State == topology.Unreached })
	return show(status)
}

// connection keeps the connections to the nodes between updates. If nodes could not be reached, it
// reconnects, but with helper pods only every podsInterval.
type connection struct {
	options *StatusOptions
	nodes   *shared.Nodes
	opened  time.Time
	broken  bool
}

// podsInterval is the time between two attempts with helper pods.
const podsInterval = 30 * time.Second

func (c *connection) open(ctx context.Context) (*shared.Nodes, error) {
	if c.nodes != nil {
		again := c.broken || len(c.nodes.Failed) > 0 || c.nodes.Why != nil
		if !again || len(c.options.SSH) == 0 && time.Since(c.opened) < podsInterval {
			return c.nodes, nil
		}
		c.close()
	}
	nodes, err := reachNodes(ctx, &c.options.ClusterOptions)
	if err != nil {
		return nil, err
	}
	c.nodes, c.opened = nodes, time.Now()
	return nodes, nil
}

func (c *connection) close() {
	if c.nodes != nil {
		_ = c.nodes.Close() // helper pods that are left have a deadline
	}
	c.nodes = nil
}

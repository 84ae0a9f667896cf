package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/internal/answer"
	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	nodefacts "github.com/etcd-restore/etcd-restore/pkg/node"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/plugins/internal/progress"
)

// NewCmdSave returns the command "save".
func NewCmdSave(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &SaveOptions{ClusterOptions: shared.ClusterOptions{Options: opts, Streams: streams, Pods: shared.PodOptions{DataOnly: true, Clients: true}}}
	cmd := &cobra.Command{
		Use:         "save [FILE]",
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Short:       "Save a snapshot from the best member, running or stopped",
		Long: `Save a snapshot of the cluster's etcd to a file on this machine. This works with
the API servers up or down. Without FILE, the name contains the cluster and the
time.

With a quorum, the snapshot comes from the member with the highest revision.
Without a quorum, it is salvaged from the data directories, including the log
entries that are not in the databases yet. Of several stopped members, the one
whose log reaches furthest is used. If a majority of the voters was compared,
the snapshot contains every acknowledged write. Otherwise the end of the log may
not be committed, and you have to choose with --tail whether to keep it.

The file is checked with its SHA-256, and appears only when it is complete. It
contains the secrets of the cluster. Only you can read it, and no copy stays on
the node.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.NeedsPerson, exitcode.Integrity, exitcode.Refused, exitcode.Interrupted),
		Example: `  # With the API server up
  kubectl etcd-restore save

  # With the API server down: over ssh
  kubectl etcd-restore save snapshot.db \
    --ssh root@cp1,root@cp2,root@cp3

  # Only one member is left: keep all entries in its log
  kubectl etcd-restore save snapshot.db --ssh root@cp3 --from cp3 --tail include`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return command.UsageError(cmd, fmt.Errorf("one FILE expected, got %d arguments", len(args)))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = strings.Join(args, "")
			return command.Run(cmd, o)
		},
	}
	o.AddFlags(cmd.Flags())
	command.Must(errors.Join(
		registerNodes(&o.ClusterOptions, cmd),
		cmd.RegisterFlagCompletionFunc("tail", cobra.FixedCompletions(shared.Tails(), cobra.ShellCompDirectiveNoFileComp)),
	))
	return cmd
}

// SaveOptions contains the flags of save.
type SaveOptions struct {
	shared.ClusterOptions
	File         string
	From         string
	Tail         string
	AllowPartial bool
	Timeout      time.Duration
}

// AddFlags adds the flags to fs.
func (o *SaveOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	fs.StringVar(&o.From, "from", "", "save the data of this `NODE` instead of the best one")
	fs.StringVar(&o.Tail, "tail", "", "without a quorum: `MODE` for the end of the log, include (keep all entries) or committed (keep only entries that are known to be committed)")
	fs.BoolVar(&o.AllowPartial, "allow-partial", false, "without a quorum: accept a damaged log, up to the damaged entry")
	fs.DurationVar(&o.Timeout, "timeout", shared.NodeTimeout, "how long to wait for a node to report its state")
}

// Validate reports invalid and conflicting flags.
func (o *SaveOptions) Validate() error {
	switch {
	case o.Tail != "" && !slices.Contains(shared.Tails(), o.Tail):
		return fmt.Errorf("--tail must be %s, not %q", strings.Join(shared.Tails(), " or "), o.Tail)
	case o.Timeout <= 0:
		return errors.New("--timeout must be positive")
	}
	return o.ClusterOptions.Validate()
}

// Run saves the snapshot.
func (o *SaveOptions) Run(ctx context.Context) error {
	if o.File != "" {
		if err := newfile.Check(o.File, false); err != nil {
			return err
		}
	}
	nodes, err := o.Connect(ctx)
	if err != nil {
		return err
	}
	defer nodes.Close()
	return o.save(ctx, nodes)
}

func (o *SaveOptions) save(ctx context.Context, nodes *shared.Nodes) error {
	plane, err := survey(ctx, &o.ClusterOptions, nodes, o.Timeout, topology.Choice{})
	if err != nil {
		return err
	}
	source, err := o.choose(plane)
	if err != nil {
		return err
	}
	source.next, source.managed = o.afterSave(plane), managed(plane)
	if o.File == "" {
		o.File = snapshotName(plane)
		if err := newfile.Check(o.File, false); err != nil {
			return err
		}
	}
	for _, n := range nodes.All {
		if n.Name() == source.node.Host {
			return o.saveFrom(ctx, n, source)
		}
	}
	return output.WithHint(fmt.Errorf("%w: %s", shared.ErrNoWay, source.node.Name), "check the status: %s", o.Program+" status"+o.Way())
}

// managed reports whether a distribution manages etcd, so that its own command restores snapshots.
func managed(plane *topology.ControlPlane) bool {
	return errors.Is(plane.Check(), nodefacts.ErrManaged)
}

// afterSave returns the next command after the snapshot was saved.
func (o *SaveOptions) afterSave(plane *topology.ControlPlane) func(file string) string {
	return func(file string) string {
		if managed(plane) {
			return shared.SafeCopy(file)
		}
		for _, s := range plane.Verdict.Steps {
			if s.Do == topology.DoAsk && plane.Verdict.State == topology.StateExternal { // a restore needs the hosts of etcd
				hosts := strings.Fields(s.Arg)
				for i := range hosts {
					hosts[i] = userOf(&o.ClusterOptions) + hosts[i]
				}
				return o.Program + " plan " + output.Quote(file) + o.Way(hosts...)
			}
		}
		switch plane.BeforePlan() {
		case topology.DoStatus:
			return o.Command("status")
		case topology.DoLeaveOut:
			return o.Program + " plan --help"
		}
		return o.Command("plan " + output.Quote(file) + leaveOut(plane))
	}
}

// SaveQuietly saves a snapshot for another command, which reports the result.
func SaveQuietly(ctx context.Context, nodes shared.ClusterOptions) (file string, err error) {
	nodes.Streams.Out = io.Discard
	o := &SaveOptions{ClusterOptions: nodes, Timeout: shared.NodeTimeout}
	err = o.Run(ctx)
	return o.File, err
}

// ErrNoSource is returned if no member has data to save.
var ErrNoSource = errors.New("no member has data to save")

// source is the member whose data is saved.
type source struct {
	node     *topology.Node
	why      string
	args     []string                 // arguments of node save
	next     func(file string) string // next command for the user
	managed  bool                     // a distribution manages etcd
	complete bool                     // a majority was compared, so every acknowledged write is included
}

// choose returns the member to save.
func (o *SaveOptions) choose(plane *topology.ControlPlane) (*source, error) {
	external := len(plane.External()) > 0
	if external || o.From == "" && plane.Verdict.Serving == 0 && plane.Verdict.State == topology.StateUnknown { // no host of etcd has shown that it serves
		for i := range plane.Nodes {
			if n := &plane.Nodes[i]; n.Report != nil && n.Report.Health.Serves && (external || !n.Report.Role.HasEtcd()) {
				return &source{node: n, why: "its API server uses etcd on other hosts, which serves", args: []string{"--from", shared.FromLive}}, nil
			}
		}
	}
	if external {
		return nil, plane.Check()
	}
	if o.From != "" {
		return o.named(plane)
	}
	if v := plane.Verdict; v.Voters > 0 && v.Serving >= v.Quorum {
		var serving []*topology.Node
		for i := range plane.Nodes {
			if n := &plane.Nodes[i]; n.Voter() && n.State == topology.Serving {
				serving = append(serving, n)
			}
		}
		best := slices.MaxFunc(serving, func(a, b *topology.Node) int {
			return cmp.Or(cmp.Compare(a.Report.Health.Revision, b.Report.Health.Revision), cmp.Compare(leads(a), leads(b)))
		})
		return &source{node: best, why: "it is serving at the highest revision", args: []string{"--from", shared.FromLive}}, nil
	}
	s := plane.Salvage()
	if s == nil && (managed(plane) || plane.Verdict.State == topology.StateUnknown) {
		return nil, output.WithHint(fmt.Errorf("%w: %s", ErrNoSource, strings.TrimSuffix(plane.Verdict.Message, ".")), "check the status: %s", o.Program+" status"+o.Way())
	}
	if s == nil {
		return nil, output.WithHint(ErrNoSource, "check the status: %s", o.Program+" status"+o.Way())
	}
	return o.salvaged(plane, s)
}

func leads(n *topology.Node) int {
	if n.Report.Health.IsLeader {
		return 1
	}
	return 0
}

// named returns the member in --from.
func (o *SaveOptions) named(plane *topology.ControlPlane) (*source, error) {
	n := plane.Node(o.From)
	switch {
	case n == nil:
		return nil, output.WithHint(fmt.Errorf("--from: %w: %q", topology.ErrChoice, o.From), "list the names: %s", o.Command("status"))
	case n.Report == nil:
		return nil, output.WithHint(fmt.Errorf("%w: %s is %s: %s", ErrNoSource, n.Name, n.State, n.Error), "name another node, or omit --from")
	case n.State == topology.Serving, n.State == topology.Emptied, n.State == topology.NoLeader:
		return &source{node: n, why: "it was chosen with --from", args: []string{"--from", shared.FromLive}}, nil
	}
	return &source{node: n, why: "it was chosen with --from", args: o.salvageArgs(o.Tail)}, nil
}

// salvaged returns the member to salvage if there is no quorum.
func (o *SaveOptions) salvaged(plane *topology.ControlPlane, s *topology.Salvage) (*source, error) {
	n := plane.Node(s.From)
	switch {
	case s.Running:
		return o.running(plane, n)
	case s.Complete:
		tail := cmp.Or(o.Tail, string(salvage.TailInclude))
		return &source{node: n, why: "its log reaches furthest of a majority", complete: tail == string(salvage.TailInclude), args: o.salvageArgs(tail)}, nil
	case o.Tail == "":
		return nil, output.WithHint(fmt.Errorf("%w: %s", salvage.ErrNoMajority, plane.Verdict.Message),
			"bring more members back; without them, --tail include keeps everything in the log of %s", s.From)
	case s.Damaged && !o.AllowPartial:
		return nil, output.WithHint(fmt.Errorf("%w: the data on %s is damaged", ErrNoSource, s.From), "save the readable part: --allow-partial")
	}
	return &source{node: n, why: "its log reaches furthest of the remaining members", args: o.salvageArgs(o.Tail)}, nil
}

// running returns the member to save if newest, the member with the highest revision, is running, and too few members
// are known to serve. Only a member that answers can send a snapshot.
func (o *SaveOptions) running(plane *topology.ControlPlane, newest *topology.Node) (*source, error) {
	var best *topology.Node
	for i := range plane.Nodes {
		n := &plane.Nodes[i]
		if answers := n.State == topology.Serving || n.State == topology.NoLeader; answers && n.Voter() && (best == nil || n.Report.Revision() > best.Report.Revision()) {
			best = n
		}
	}
	s := &source{node: best, why: "it has the highest revision of the members that answer", args: []string{"--from", shared.FromLive}}
	switch {
	case best == nil && newest.State == topology.Hanging: // it may only be slow
		s.node, s.why = newest, "no member has answered in time, and its database has the highest revision"
	case best == nil:
		return nil, output.WithHint(fmt.Errorf("no member can be asked for a snapshot: %s", strings.TrimSuffix(plane.Verdict.Message, ".")), "see the next steps: %s", o.Command("status"))
	case best.State == topology.NoLeader:
		s.why += "; it has no leader"
	}
	if newest.Report.Revision() > s.node.Report.Revision() {
		s.why += fmt.Sprintf("; %s has newer data, at revision %d, but does not answer", newest.Name, newest.Report.Revision())
	}
	return s, nil
}

func (o *SaveOptions) salvageArgs(tail string) []string {
	args := []string{"--from", shared.FromDataDir}
	if tail != "" {
		args = append(args, "--tail", tail)
	}
	if o.AllowPartial {
		args = append(args, "--allow-partial")
	}
	return args
}

// dropTimeout limits how long the removal of the copy on a node may delay the exit after Ctrl-C.
const dropTimeout = 15 * time.Second

// saveFrom lets a node make the snapshot, and downloads it. The copy on the node is removed. Its name
// is chosen here, so that it can be removed even if the answer of the node is lost.
func (o *SaveOptions) saveFrom(ctx context.Context, n transport.Node, s *source) (err error) {
	name := strings.ToLower(rand.Text())
	o.Say("source: %s; %s", s.node.Name, s.why)
	defer o.drop(ctx, n, name)
	saved, err := o.lend(ctx, n, name, s)
	if err != nil {
		return err
	}
	if saved.Salvage != nil {
		saved.Salvage.Complete = saved.Salvage.Complete || s.complete && !saved.Salvage.V2Keys
		saved.Complete = saved.Salvage.Complete
	}
	var status *snapshot.Status
	err = fetch(ctx, &o.ClusterOptions, n, s.node.Name, saved.File, o.File, func(part string) (err error) {
		status, err = shared.ReadStatus(ctx, part)
		return err
	})
	if err != nil {
		return err
	}
	report := clusterSavedReport{
		TypeMeta: shared.Kind("ClusterSnapshot"), Path: o.File, Node: s.node.Name, Why: s.why,
		Hash: fmt.Sprintf("%x", status.Hash), FileSize: saved.File.Size, FileSHA256: saved.File.SHA256, Saved: *saved, next: s.next(o.File),
	}
	report.Saved.TotalKey, report.Saved.File, report.Saved.Managed = status.TotalKey, nil, s.managed
	return o.PrintDone(o.Streams, "saved "+o.File, report)
}

// fetch downloads a snapshot from a node into a new file. The file gets its final name when it is
// complete and inspect has accepted it. name is the name of the node.
func fetch(ctx context.Context, o *shared.ClusterOptions, n transport.Node, name string, lent *shared.LentFile, path string, inspect func(part string) error) error {
	file, err := newfile.Create(path)
	if err != nil {
		return err
	}
	defer file.Discard()
	if err := file.Begin(lent.Size); err != nil {
		return err
	}
	reporter := o.Reporter(o.Streams)
	defer reporter.Finish()
	reporter.Start("fetch from "+name, lent.Size)
	if err := transport.Fetch(ctx, n, lent.Path, lent.Size, lent.SHA256, file.OS(), &arriving{Reporter: reporter}); err != nil {
		return file.Explain(err)
	}
	reporter.Finish()
	if err := file.Sync(); err != nil {
		return err
	}
	if err := inspect(file.Part()); err != nil {
		return err
	}
	return file.Publish(false)
}

// lend lets the node make the snapshot.
func (o *SaveOptions) lend(ctx context.Context, n transport.Node, name string, s *source) (*shared.SavedReport, error) {
	args := append([]string{"node", "save", "--lend", name, "-o", "json", "--progress", "none"}, s.args...)
	out, err := answer.Of(ctx, n, transport.Command{Args: args, Stderr: o.Streams.ErrOut})
	if err != nil {
		return nil, err
	}
	var saved shared.SavedReport
	if err := json.Unmarshal(out, &saved); err != nil || saved.File == nil {
		return nil, fmt.Errorf("%s: invalid report about the saved snapshot: %w", n.Name(), transport.ErrProgram)
	}
	return &saved, nil
}

// drop removes the copy from the node, even after Ctrl-C.
func (o *SaveOptions) drop(ctx context.Context, n transport.Node, name string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	if err := n.Run(ctx, transport.Command{Args: []string{"node", "drop", name}}); err != nil {
		o.Say("warning: a copy of the snapshot may be left on %s: %v; remove it on that node: rm -f %s/*%s*", n.Name(), err, transport.Uploads, name)
	}
}

// arriving shows the progress of transport.Fetch.
type arriving struct {
	*progress.Reporter
	done int64
}

// Sent implements transport.Progress.
func (a *arriving) Sent(_ string, done, _ int64) {
	a.Add(done - a.done)
	a.done = done
}

// clusterSavedReport is the output of save -o json.
type clusterSavedReport struct {
	shared.TypeMeta
	Path       string             `json:"path"`
	Node       string             `json:"node"`
	Why        string             `json:"why"` // why this node was chosen
	FileSize   int64              `json:"fileSizeBytes"`
	FileSHA256 string             `json:"fileSHA256"` // of the complete file; the hash of its database is in Saved
	Hash       string             `json:"hash"`       // hexadecimal, in the format of etcdutl snapshot status
	Saved      shared.SavedReport `json:"snapshot"`   // report of the node

	next string
}

func (r clusterSavedReport) Words() string {
	s := r.Saved
	var p shared.Page
	p.Line("Snapshot saved at %s", r.Path)
	from := "the live member at " + s.Endpoint
	if s.Salvage != nil {
		from = "the data directory " + s.Salvage.Dir + " of a member that is not running"
	}
	p.Fact("from", "%s: %s", r.Node, from)
	p.Fact("member", "%s", shared.Joined(" ", s.MemberName, shared.Parens(shared.Joined(", ", s.MemberID, shared.Prefixed("cluster ", s.ClusterID)))))
	p.Fact("revision", "%d, %s, %s, hash %s", s.Revision, shared.Count(s.TotalKey, "key"), output.Size(s.Size), r.Hash)
	p.Fact("file sha256", "%s", r.FileSHA256) // in the format of sha256sum
	p.Fact("db sha256", "%s", s.SHA256)       // as in a plan
	if !s.Kubernetes {
		p.Fact("note", "it has no Kubernetes keys")
	}
	if s.Salvage != nil {
		s.Salvage.Words(&p)
	}
	s.ManagedWords(&p)
	p.Line("next:")
	p.Command(r.next)
	return p.String()
}

// notInNames matches characters that must not be in a file name.
var notInNames = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// snapshotName returns a name for a new snapshot from the name of the cluster and the time.
func snapshotName(plane *topology.ControlPlane) string {
	cluster := ""
	if plane.Kubernetes != nil {
		cluster = plane.Kubernetes.Cluster
	}
	cluster = strings.Trim(notInNames.ReplaceAllString(cluster, "-"), "-.")
	return shared.Joined("-", "etcd", shared.Shorten(cluster, 40), plane.Time.UTC().Format("20060102T150405Z")) + ".db"
}

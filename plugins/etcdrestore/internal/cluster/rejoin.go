package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/internal/runstate"
	"github.com/etcd-restore/etcd-restore/internal/settings"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdRejoin returns the command "rejoin".
func NewCmdRejoin(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &RejoinOptions{ClusterOptions: &shared.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "rejoin NODE",
		Short: "Bring a node back into the etcd cluster",
		Long: `Bring a node back into the etcd cluster. Use it for a node that a restore left
out, or that lost its data while the other nodes had a quorum.

The node stops its control plane. Its old member is removed, and etcd starts in
an empty directory as a learner. When it has copied all data, it gets its vote,
and the API server and the controllers start. The old data is kept on the node.
The node does this by itself, and this command only follows it. If a rejoin was
interrupted, run the command again to resume it.

` + exitcode.Help(exitcode.All()...),
		Example: `  # cp3 was excluded from the restore, and has been repaired
  kubectl etcd-restore rejoin cp3 --ssh root@cp1,root@cp2,root@cp3`,
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return command.UsageError(cmd, fmt.Errorf("one NODE expected, got %d arguments", len(args)))
			}
			return nil
		},
		ValidArgsFunction: shared.CompleteOnce(completeNodes(o.ClusterOptions)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), args[0])
		},
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// RejoinOptions contains the flags of rejoin.
type RejoinOptions struct {
	*shared.ClusterOptions
	ClusterID string
	Mode      string
	Sync      time.Duration     `setting:"sync-timeout"`
	More      settings.Settings // without a field of their own here
	DryRun    bool
	Yes       bool
}

// AddFlags adds the flags to fs.
func (o *RejoinOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	fs.StringVar(&o.ClusterID, "cluster-id", "", "`ID` of the cluster to join, if the other nodes belong to different clusters")
	fs.StringVar(&o.Mode, "data-dir-mode", "", "`MODE`: manifest (point etcd.yaml at the new directory) or swap (move the old one away); default: the mode that matches kubeadm's configuration")
	settings.AddFlags(fs, settings.Rejoin, o)
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show what would be done")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
}

// Run starts the rejoin on the node and follows it.
func (o *RejoinOptions) Run(ctx context.Context, name string) error {
	nodes, err := o.Connect(ctx)
	if err != nil {
		return err
	}
	defer nodes.Close()
	facts := askFacts(ctx, nodes.All, "", 0)
	if err := ctx.Err(); err != nil {
		return err
	}
	at := slices.IndexFunc(facts, func(f proof.Facts) bool { return f.Node == name })
	if at < 0 || facts[at].Error != "" {
		return o.notReached(nodes, facts, name)
	}
	target, others := nodes.All[at], slices.Delete(slices.Clone(facts), at, at+1)
	if len(facts[at].Open) > 0 {
		return o.goOn(ctx, target, name)
	}
	o.awaitKubelet(ctx, target)
	if err := o.choose(ctx, nodes, name); err != nil {
		return err
	}
	if own := facts[at].Etcd; own.MemberID != "" { // a node without etcd reports a member that its API server uses, which may be this one
		others = slices.DeleteFunc(others, func(f proof.Facts) bool { return f.Etcd.MemberID == own.MemberID && f.Etcd.ClusterID == own.ClusterID })
	}
	args, err := o.arguments(others)
	if err != nil {
		return err
	}
	var plan noderejoin.Plan
	if err := askJSON(ctx, target, append(slices.Clone(args), "--dry-run", "-o", "json"), &plan); err != nil {
		return err
	}
	if err := o.checkInbound(ctx, nodes.All, facts, target, &plan); err != nil {
		return err
	}
	if o.DryRun {
		return o.Print(o.Streams.Out, shared.RejoinPlan{Plan: &plan})
	}
	fmt.Fprintln(o.Streams.ErrOut, shared.RejoinPlan{Plan: &plan}.Words())
	if err := shared.Confirm(ctx, o.Streams, o.Yes, "Stop the control plane of "+name+" and rejoin?"); err != nil {
		return err
	}
	args = append(args, "--yes", "--id", plan.ID)
	if err := target.Leave(ctx, transport.Job{Name: rejoinJob(plan.ID), Args: args}); err != nil {
		return err
	}
	return o.follow(ctx, target, name, plan.ID)
}

func (o *RejoinOptions) notReached(nodes *shared.Nodes, facts []proof.Facts, name string) error {
	var known []string
	for _, f := range facts {
		if f.Node == name {
			return fmt.Errorf("%s: %s", name, f.Error)
		}
		known = append(known, f.Node)
	}
	err := fmt.Errorf("%w: %s is not one of %s", shared.ErrNoWay, name, strings.Join(known, ", "))
	for _, f := range nodes.Failed {
		err = fmt.Errorf("%w; %s: %w", err, f.Name, f.Err)
	}
	return output.WithHint(err, "the node and its kubelet must be running: add it with --ssh")
}

// goOn resumes an unfinished rejoin of the node.
func (o *RejoinOptions) goOn(ctx context.Context, target transport.Node, name string) error {
	var runs shared.RunList
	if err := askJSON(ctx, target, []string{"node", "runs", "-o", "json"}, &runs); err != nil {
		return err
	}
	switch r := runstate.Find(runs.Items, ""); {
	case r == nil || r.Finished():
		return fmt.Errorf("%w: a run of %s has disappeared", noderejoin.ErrNode, name)
	case !r.IsA(noderejoin.Kind):
		return output.WithHint(fmt.Errorf("%w: a restore of %s is not finished: run %s", noderejoin.ErrNode, name, r.Name),
			"finish it first, which may solve the problem: %s", o.Command("resume"))
	default:
		fmt.Fprintf(o.Streams.ErrOut, "Resuming run %s of %s.\n", r.Name, name)
		s, err := o.follower(target, name, r.DecisionID).resume(ctx, r, "resume", o)
		if err != nil {
			return err
		}
		return o.ended(target, s, "resume")
	}
}

// bootTime is the maximum time from the first answer of a machine until its kubelet runs.
const bootTime = 30 * time.Second

// awaitKubelet waits up to bootTime until the kubelet of a node runs, if the node has one.
func (o *RejoinOptions) awaitKubelet(ctx context.Context, n transport.Node) {
	defer o.Waiting("the kubelet of " + n.Name() + " to start")()
	for begun := time.Now(); time.Since(begun) < bootTime && ctx.Err() == nil; time.Sleep(time.Second) {
		if seen := ask(ctx, n, shared.NodeTimeout).Report; seen == nil || seen.Kubelet.Running || seen.Bare() {
			return
		}
	}
}

// choose determines the right cluster, if the user has not named it. A node with the data of that
// cluster must not lose it by joining nodes with other data.
func (o *RejoinOptions) choose(ctx context.Context, nodes *shared.Nodes, name string) error {
	if o.ClusterID != "" {
		return nil
	}
	plane, err := survey(ctx, o.ClusterOptions, nodes, shared.NodeTimeout, topology.Choice{})
	if err != nil {
		return err
	}
	if managed(plane) {
		return output.WithHint(plane.Check(), "let the distribution add the member again, as its documentation describes")
	}
	n, v := plane.Node(name), plane.Verdict
	if n != nil && n.Report != nil && n.Report.Role != nil && !n.Report.Role.Etcd {
		return output.WithHint(fmt.Errorf("%w: %s runs no etcd: its API server uses etcd on other hosts", noderejoin.ErrNode, name), "name one of these hosts")
	}
	if v.State == topology.StateLost {
		return output.WithHint(fmt.Errorf("%w: there is nothing to join: %s", noderejoin.ErrCluster, v.Message), "show the next steps: %s", o.Command("status"))
	}
	if v.State == topology.StateSplit && (plane.ClusterID == "" || n != nil && n.Report != nil && n.Report.Data.ClusterID == plane.ClusterID) {
		return output.WithHint(fmt.Errorf("%w: %s is not the node to rejoin: %s", noderejoin.ErrCluster, name, v.Message),
			"show the next steps: %s", o.Command("status"))
	}
	o.ClusterID = plane.ClusterID
	return nil
}

// arguments returns the arguments of node rejoin, with the endpoints of the other members and the data
// directory in kubeadm's configuration.
func (o *RejoinOptions) arguments(others []proof.Facts) ([]string, error) {
	var endpoints, clusters []string
	dataDir := ""
	for _, f := range others {
		e := f.Etcd
		if f.Error != "" || e.Error != "" || e.Leader == "" || e.Learner || o.ClusterID != "" && e.ClusterID != o.ClusterID {
			continue
		}
		if !slices.Contains(clusters, e.ClusterID) {
			clusters = append(clusters, e.ClusterID)
		}
		for _, m := range e.Members {
			if m.ID == e.MemberID && len(m.Clients) > 0 {
				endpoints = append(endpoints, m.Clients[0])
			}
		}
		if dataDir == "" || f.API.DataDir != "" {
			dataDir = f.DataDir
			if f.API.DataDir != "" {
				dataDir = f.API.DataDir
			}
		}
	}
	switch {
	case len(endpoints) == 0:
		return nil, output.WithHint(fmt.Errorf("%w: none of the other nodes has a serving etcd", noderejoin.ErrCluster), "see what to do: %s", o.Command("status"))
	case len(clusters) > 1:
		return nil, output.WithHint(fmt.Errorf("%w: the other nodes serve several clusters: %s", noderejoin.ErrCluster, strings.Join(clusters, ", ")),
			"name the right one: --cluster-id ID")
	}
	args := append([]string{"node", "rejoin", "--endpoints", strings.Join(endpoints, ","), "--cluster-id", clusters[0]}, settings.Arguments(settings.NodeRejoin, o)...)
	if dataDir != "" {
		args = append(args, "--others-data-dir", dataDir)
	}
	if o.Mode != "" {
		args = append(args, "--data-dir-mode", o.Mode)
	}
	return args, nil
}

// follow shows a run until its end, and reports the result.
func (o *RejoinOptions) follow(ctx context.Context, target transport.Node, name, id string) error {
	s, err := o.follower(target, name, id).follow(ctx)
	if err != nil {
		return err
	}
	return o.ended(target, s, "resume")
}

func (o *RejoinOptions) follower(target transport.Node, name, id string) *follower {
	return &follower{ClusterOptions: o.ClusterOptions, node: target, run: id, job: rejoinJob(id), again: o.Command("rejoin " + output.Quote(name)), silent: o.Sync}
}

// rejoinJob returns the name of the job that runs a rejoin on its node.
func rejoinJob(id string) string { return "rejoin-" + strings.ToLower(id) }

// ended reports the result of the run. verb is resume or rollback.
func (o *RejoinOptions) ended(target transport.Node, s *runstate.Run, verb string) error {
	report := shared.RejoinReport{
		TypeMeta: shared.Kind("NodeRejoin"), Run: s.Name, Outcome: s.State, Member: s.Member, ClusterID: s.ClusterID,
		DataDir: s.NewData, OldDataDir: cmp.Or(s.Aside, s.OldData),
	}
	if s.Mode == "swap" {
		report.DataDir, report.OldDataDir = s.OldData, s.NewData
	}
	if verb != "resume" && s.State == string(journal.RolledBack) {
		report.DataDir, report.OldDataDir = s.OldData, ""
		return o.PrintDone(o.Streams, "the rejoin is undone", report)
	}
	if err := failure(target, s, o.Command("rejoin "+output.Quote(s.Member)), "; or roll back: "+o.Command("rollback "+s.Name)); err != nil {
		return err
	}
	return o.PrintDone(o.Streams, "the node has rejoined", report)
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/rejoin"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdRejoin returns the command "rejoin".
func NewCmdRejoin(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &RejoinOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "rejoin NODE",
		Short: "Bring a node back into the etcd cluster",
		Long: `Use rejoin for a node that was excluded from a restore, or that lost its data
while the quorum was intact.

The node stops its control plane. Its old member is removed, and etcd starts as
a learner in an empty directory. When it has caught up, it is promoted, and the
API server and the controllers start. The old data stays on the node.

The node performs these steps, and this command only shows the progress. If it
is interrupted, run it again. With --statefulset, this machine performs the
steps, and "resume" continues them.`,
		Example: `  # cp3 was excluded from the restore, and has been repaired
  kubectl etcd-restore rejoin cp3 --ssh root@cp1,root@cp2,root@cp3

  # In a StatefulSet, NODE is a pod
  kubectl etcd-restore rejoin etcd-2 --statefulset milvus/etcd`,
		Annotations:       map[string]string{cli.AnnotationCluster: "", archivecmd.Schemes: "ssh"},
		Args:              command.Between(1, 1, "one NODE"),
		ValidArgsFunction: cli.CompleteOnce(completeNodes(o.ClusterOptions)),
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
	*cli.ClusterOptions
	ClusterID string
	Mode      string
	Settings  settings.Settings
	DryRun    bool
	Yes       bool

	IgnorePreflight []string

	plane        *topology.ControlPlane // if the caller has just surveyed the nodes
	startKubelet bool                   // see rejoin.Request
}

// AddFlags adds the flags to fs.
func (o *RejoinOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	fs.StringVar(&o.ClusterID, "cluster-id", "", "`ID` of the cluster to join, if the other nodes belong to different clusters")
	fs.StringVar(&o.Mode, "data-dir-mode", "", "`MODE`: manifest (point etcd.yaml at the new directory) or swap (move the old one away); default: the mode that matches kubeadm's configuration")
	cli.RejoinFlags.Add(fs, &o.Settings)
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "with --statefulset: `CHECKS` whose errors are ignored, or all")
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show what would be done")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
}

// Run starts the rejoin on the node and follows it.
func (o *RejoinOptions) Run(ctx context.Context, name string) error {
	cli.BeBrief(o.Options)
	o.SurveyTimeout = fleet.Timeout
	nodes, err := o.Connect(ctx)
	if err != nil {
		return err
	}
	defer nodes.Close()
	return o.rejoin(ctx, cli.Fleet(o.ClusterOptions, nodes), name)
}

// plannedRejoin is a rejoin of a host or a pod.
type plannedRejoin struct {
	id        string
	report    cli.Object // nil if the run is resumed
	clusterID string
	plane     *topology.ControlPlane // nil for a pod
	moves     string                 // see confirmation
	warnings  []string
	question  string
	takes     time.Duration // 0 for a pod
	run       func() (ending, error)
}

// rejoinConfirmation returns the texts that all rejoins share. takes is the estimate for one host, or 0 for a pod.
func rejoinConfirmation(members string, takes time.Duration) confirmation {
	duration := "a minute"
	if takes > 0 {
		duration = fmt.Sprintf("%.0f s", takes.Seconds())
	}
	return confirmation{
		action:   "give " + members + " the data of the other members",
		loss:     []string{"none in the cluster; data that only " + members + " has is set aside"},
		downtime: "about " + duration + " for each member that rejoins; the others stay up",
		wayBack:  wayBack{text: "none for the old member, which is removed; its files are kept"},
	}
}

func (o *RejoinOptions) rejoin(ctx context.Context, f *fleet.Fleet, name string) error {
	plan, err := targetOf(o.ClusterOptions).planRejoin(ctx, o, f, name)
	if err != nil {
		return err
	}

	switch {
	case plan.report == nil && o.DryRun:
		return output.WithHint(fmt.Errorf("%w: %s is a rejoin of %s, and must end before another one can be planned", journal.ErrUnfinished, plan.id, name),
			"finish it: %s", hint.Plugin("rejoin", name).For(o))
	case plan.report == nil:
		fmt.Fprintf(o.Streams.ErrOut, "Resuming run %s of %s.\n", plan.id, name)
	case o.DryRun:
		return o.Print(o.Streams.Out, plan.report)
	default:
		output.Publish(o.Streams.ErrOut, plan.report)
		c := rejoinConfirmation(name, plan.takes)
		c.headline = fmt.Sprintf("%s rejoins cluster %s: run %s", name, plan.clusterID, plan.id)
		c.cluster = cli.DescribeCluster(o.ClusterOptions, plan.plane)
		c.moves = plan.moves
		c.warn(plan.warnings...)
		cli.Show(o.Streams, c)
		if err := cli.Confirm(ctx, o.Streams, o.Yes, plan.question); err != nil {
			return err
		}
	}

	end, err := plan.run()
	return end.print(o.ClusterOptions, err)
}

func (onHosts) planRejoin(ctx context.Context, o *RejoinOptions, f *fleet.Fleet, name string) (*plannedRejoin, error) {
	plan, err := rejoin.NewPlan(ctx, f, rejoin.Request{
		Node: name, ClusterID: o.ClusterID, Mode: o.Mode, Reconnect: o.Settings.Sync, Settings: o.Settings, Plane: o.plane, StartKubelet: o.startKubelet,
	})
	if err != nil {
		return nil, err
	}

	run := func() (ending, error) {
		end, err := plan.Run(ctx)
		if errors.Is(err, transport.ErrConnection) && plan.New != nil {
			remedy.Remember(plan.New.ID) // the hint may name recover
		}
		if err != nil {
			return ending{}, err
		}
		return finishRejoin(o.ClusterOptions, plan.Node, end, false)
	}

	if plan.Unfinished != nil {
		return &plannedRejoin{id: plan.Unfinished.Name, run: run}, nil
	}
	return &plannedRejoin{
		id:        plan.New.ID,
		report:    results.RejoinPlan{Plan: plan.New},
		clusterID: plan.New.ClusterID,
		plane:     plan.Plane,
		moves:     movesTo(plan.New.Node),
		warnings:  append([]string{pauseWarning(plan.Plane, nil), results.ForeignWords(&plan.New.Node)}, plan.New.Notes...),
		question:  "Stop the control plane of " + name + " and rejoin?",
		takes:     plan.Takes,
		run:       run,
	}, nil
}

// finishRejoin returns the result of a rejoin. back means that the user has requested a rollback.
func finishRejoin(o *cli.ClusterOptions, target transport.Node, s *nodeapi.Run, back bool) (ending, error) {
	report := results.NewRejoinReport(s.Name, s.State, s.RunPlan)
	if back && s.State == string(journal.RolledBack) {
		return ending{report, "the rejoin is rolled back"}, nil
	}

	if err := fleet.Failure(target, s, hint.Plugin("rejoin", s.Member).For(o), "; or roll back: "+hint.Plugin("rollback", s.Name).For(o)); err != nil {
		return ending{}, err
	}
	return ending{report, "the node has rejoined"}, nil
}

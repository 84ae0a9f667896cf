package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// plannedRestore is the restoration of hosts.
type plannedRestore struct {
	*clusterrestore.Planned
	cluster *cli.ClusterOptions
	fleet   *fleet.Fleet
	loss    *objectLoss   // nil if it was not computed
	losses  []*objectLoss // instead of loss: one for each of Decision.OldClusters
	checked bool          // the nodes have checked the plan

	backup *scheduledBackup // nil if there is none, and before check
}

// withRestore reads the snapshot, connects to the nodes, makes the plan, and calls use.
func withRestore(ctx context.Context, o *cli.ClusterOptions, request clusterrestore.Choices, use func(restoration) error) (err error) {
	var file *snapshot.File
	if !request.OnNode() {
		defer request.BeginEstimate(ctx)()
		if file, err = openSnapshot(ctx, o, request); err != nil {
			return err
		}
		defer file.Close()
	}

	over := o.Waiting("the nodes to report their state")
	o.SurveyTimeout = fleet.Timeout
	f, err := cli.Open(ctx, o)
	over()
	if err != nil {
		return err
	}
	defer o.Disconnect(f.Nodes)

	archives := &cli.NodeArchives{Access: &o.Archives, Fleet: f}
	defer archives.Close()
	if request.Snapshot, err = archives.Resolve(ctx, request.Snapshot); err != nil {
		return err
	}

	if file == nil && !request.OnNode() {
		if file, err = openSnapshot(ctx, o, request); err != nil {
			return err
		}
		defer file.Close()
	}
	return withPlan(ctx, o, f, file, request, use)
}

func openSnapshot(ctx context.Context, o *cli.ClusterOptions, request clusterrestore.Choices) (*snapshot.File, error) {
	reporter := o.Reporter(o.Streams)
	defer reporter.Finish()
	return clusterrestore.OpenSnapshot(ctx, request, reporter)
}

// withPlan makes the plan, and calls use. file is nil if the snapshot is on a node.
func withPlan(ctx context.Context, o *cli.ClusterOptions, f *fleet.Fleet, file *snapshot.File, request clusterrestore.Choices, use func(restoration) error) error {
	what := "the nodes to report their state"
	if file == nil {
		what += ", and to check the snapshot"
	}

	over := o.Waiting(what)
	r, err := targetOf(o).plan(ctx, f, file, request)
	over()
	if err != nil {
		return err
	}

	if planned := &r.report().plan.Decision.Snapshot; request.Stored == nil {
		planned.Path = o.Archives.Name(planned.Path)
	}

	if request.Estimate {
		over := o.Waiting("the bandwidth measurement")
		err := clusterrestore.EstimateTransfer(ctx, f, r.report().plan, file, request)
		over()
		if err != nil {
			return err
		}
	}
	return use(r)
}

func (onHosts) decode(plan []byte) (*clusterrestore.Plan, error) { return clusterrestore.Decode(plan) }

func (o onHosts) plan(ctx context.Context, f *fleet.Fleet, file *snapshot.File, r clusterrestore.Choices) (restoration, error) {
	plan, err := clusterrestore.SurveyAndPlan(ctx, f, file, r, advice{ClusterOptions: o.ClusterOptions})
	return &plannedRestore{Planned: plan, cluster: o.ClusterOptions, fleet: f}, err
}

func (r *plannedRestore) question() string {
	return "Stop the control plane on " + notation.List(r.Names()) + " and restore?"
}

func (r *plannedRestore) report() clusterPlanReport {
	return clusterPlanReport{
		plan: r.Planned.Plan, plane: r.Plane, now: r.Plane.Time, loss: r.loss, losses: r.losses, asked: r.checked, stored: r.Request.Stored != nil, upgraded: r.KeepsUpgrade(),
		serves: r.Plane.Verdict.Serving >= max(r.Plane.Verdict.Quorum, 1), onlyEtcd: !hasAPIServer(r.Plane), divergent: r.Divergent,
		hasOldData: hasOldData(r.Plane), pause: pauseWarning(r.Plane, r.Planned.Plan), unschedules: r.backup.warning(),
	}
}

func (r *plannedRestore) check(ctx context.Context, compare bool) error {
	defer r.cluster.Waiting("the nodes to check the plan, and to compare the objects")()
	var comparing sync.WaitGroup
	if r.backup == nil {
		access := r.cluster.Archives // a copy, because the comparison may open an archive simultaneously
		comparing.Go(func() { r.backup = r.findScheduled(ctx, &access) })
	}

	switch {
	case compare && len(r.Decision.OldClusters) > 0:
		comparing.Go(func() { r.losses = r.compareClusters(ctx) })
	case compare:
		comparing.Go(func() { r.loss = r.compareObjects(ctx) })
	}

	if to := r.Decision.Downgrade; to != "" {
		r.Kubelets = findKubelets(ctx, r.cluster, to, r.Plane.KubernetesErr)
	}

	r.checked = true
	err := r.Check(ctx)
	comparing.Wait()
	if r.loss != nil {
		r.Loss.Objects = &r.loss.RestoreSummary
	}
	return err
}

// nothingPlanned reports whether check has ended without a plan that is worth showing.
func nothingPlanned(ctx context.Context, r restoration, err error) bool {
	return ctx.Err() != nil || !r.report().asked || errors.Is(err, downgrade.ErrRefused)
}

// confirmRestore checks the plan, shows it, and asks the user. undoes describes the restore whose old data
// returns, or is "".
func confirmRestore(ctx context.Context, o *cli.ClusterOptions, r restoration, yes bool, undoes string) error {
	if err := r.check(ctx, true); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	report := r.report()
	output.Publish(o.Streams.ErrOut, report)
	c := report.confirmation(o.Hints())
	c.cluster = cli.DescribeCluster(o, report.plane)
	if undoes != "" {
		c.headline = "Restore of the old data on " + notation.List(report.plan.Names()) + ": run " + report.plan.ID()
		c.action = "roll back to the data from before restore " + undoes
		if !report.plan.Decision.Snapshot.Partial {
			c.loss[0] = "all writes since that restore"
		}
	}

	var manifests output.Page // of a downgrade
	report.replaced(&manifests)
	if text := manifests.String(); text != "" {
		fmt.Fprintln(o.Streams.ErrOut, text)
	}

	cli.Show(o.Streams, c)
	return cli.Confirm(ctx, o.Streams, yes, r.question())
}

func (r *plannedRestore) run(ctx context.Context, s settings.Settings, hooks []hook) (ending, error) {
	progress := r.cluster.NewRunProgress(r.ID(), r.Names())
	defer progress.Close()
	options := runOptions(r.cluster, progress, s)
	options.Hooks = &hookRunner{hooks, r.ID(), r.Names(), progress, progress.Hook, progress.Warn}
	result, err := r.Run(ctx, options)
	progress.Close()
	return finish(ctx, r.cluster, r.fleet, result, r.Planned.Plan, r.Plane, r.backup, err)
}

// reachTimeout is the time limit for a node that does not answer before anything is stopped.
const reachTimeout = time.Minute

// runOptions returns the options for a run.
func runOptions(c *cli.ClusterOptions, p clusterrestore.Progress, s settings.Settings) clusterrestore.Options {
	return clusterrestore.Options{Settings: s, Reach: reachTimeout, Progress: p, Command: c.Command}
}

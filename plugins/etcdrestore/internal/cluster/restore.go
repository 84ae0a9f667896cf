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
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// plannedRestore is the restoration of hosts.
type plannedRestore struct {
	*clusterrestore.Plan
	Plane   *topology.ControlPlane // before the restore
	source  *clusterrestore.Source
	cluster *cli.ClusterOptions
	fleet   *fleet.Fleet
	loss    *objectLoss   // nil if it was not computed
	losses  []*objectLoss // instead of loss: one for each of Decision.OldClusters
	checked bool          // the nodes have checked the plan

	backup *scheduledBackup // nil if there is none, and before check
}

// withRestore reads the snapshot, connects to the nodes, makes the plan, and calls use. It closes the source.
func withRestore(ctx context.Context, o *cli.ClusterOptions, request clusterrestore.Request, use func(restoration) error) error {
	source := request.Source
	defer source.Close()
	if !source.OnNode() { // a wrong file is reported before any connection is made
		defer request.BeginEstimate(ctx)()
		if err := openLocal(ctx, o, source); err != nil {
			return err
		}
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
	if source.OnNode() {
		path, err := archives.Resolve(ctx, source.Name)
		if err != nil {
			return err
		}
		if path != source.Name { // it is an archive
			request.Source = source.Downloaded(path)
			defer request.Source.Close()
		}
	}
	return withPlan(ctx, o, f, request, use)
}

// openLocal opens and verifies a snapshot on this machine. It does nothing if the source is on a node, or already open.
func openLocal(ctx context.Context, o *cli.ClusterOptions, s *clusterrestore.Source) error {
	if s.OnNode() || s.File != nil {
		return nil
	}
	if name := o.Archives.Name(s.Input.Path); name != s.Input.Path {
		s.Name = name
	}
	reporter := o.Reporter(o.Streams)
	defer reporter.Finish()
	return s.Open(ctx, reporter)
}

// withPlan makes the plan, and calls use.
func withPlan(ctx context.Context, o *cli.ClusterOptions, f *fleet.Fleet, request clusterrestore.Request, use func(restoration) error) error {
	if err := openLocal(ctx, o, request.Source); err != nil {
		return err
	}

	what := "the nodes to report their state"
	if request.Source.OnNode() {
		what += ", and to check the snapshot"
	}
	over := o.Waiting(what)
	r, err := targetOf(o).plan(ctx, f, request)
	over()
	if err != nil {
		return err
	}

	if request.Estimate {
		over := o.Waiting("the estimate of the upload")
		err := r.report().plan.EstimateTransfer(ctx, f)
		over()
		if err != nil {
			return err
		}
	}
	return use(r)
}

func (onHosts) decode(plan []byte) (*clusterrestore.Plan, error) { return clusterrestore.Decode(plan) }

func (o onHosts) plan(ctx context.Context, f *fleet.Fleet, r clusterrestore.Request) (restoration, error) {
	plan, err := clusterrestore.SurveyAndPlan(ctx, f, r, advice{ClusterOptions: o.ClusterOptions})
	if err != nil {
		return nil, err
	}
	return &plannedRestore{Plan: plan, Plane: plan.Request.Plane, source: r.Source, cluster: o.ClusterOptions, fleet: f}, nil
}

func (r *plannedRestore) question() string {
	return "Stop the control plane on " + notation.List(r.Names()) + " and restore?"
}

func (r *plannedRestore) during(ctx context.Context, ask func() error) error {
	if !output.CanAsk(r.cluster.Streams) {
		return ask()
	}
	return r.SendWhile(ctx, r.fleet, ask)
}

func (r *plannedRestore) report() clusterPlanReport {
	return clusterPlanReport{
		plan: r.Plan, plane: r.Plane, now: r.Plane.Time, loss: r.loss, losses: r.losses, asked: r.checked, stored: r.Request.Stored != nil, upgraded: r.KeepsUpgrade(),
		serves: r.Plane.Verdict.Serving >= max(r.Plane.Verdict.Quorum, 1), onlyEtcd: !hasAPIServer(r.Plane), divergent: r.Divergent,
		hasOldData: hasOldData(r.Plane), pause: pauseWarning(r.Plane, r.Plan), unschedules: r.backup.warning(),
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

// consent contains what confirmRestore needs besides the restore.
type consent struct {
	yes    bool
	hooks  bool   // the user has hooks, which must run before the first upload
	undoes string // describes the restore whose old data returns; "" for other snapshots
}

// confirmRestore checks the plan, shows it, and asks the user.
func confirmRestore(ctx context.Context, o *cli.ClusterOptions, r restoration, with consent) error {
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
	if with.undoes != "" {
		c.headline = "Restore of the old data on " + notation.List(report.plan.Names()) + ": run " + report.plan.ID()
		c.action = "roll back to the data from before restore " + with.undoes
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
	ask := func() error { return cli.Confirm(ctx, o.Streams, with.yes, r.question()) }
	if with.yes || with.hooks {
		return ask()
	}
	return r.during(ctx, ask)
}

func (r *plannedRestore) run(ctx context.Context, s settings.Settings, hooks []hook) (ending, error) {
	progress := r.cluster.NewRunProgress(r.ID(), r.Names())
	defer progress.Close()
	options := runOptions(r.cluster, progress, s)
	runner := &hookRunner{hooks: hooks, run: r.ID(), nodes: r.Names(), out: progress, announce: progress.Hook, warn: progress.Warn}
	if len(hooks) > 0 {
		options.Hooks = runner
	}
	result, err := r.Run(ctx, options)
	progress.Close()
	end, err := finish(ctx, r.cluster, r.fleet, result, r.Plan, r.Plane, r.backup, err)
	return end, runner.result(err)
}

// reachTimeout is the time limit for a node that does not answer before anything is stopped.
const reachTimeout = time.Minute

// runOptions returns the options for a run.
func runOptions(c *cli.ClusterOptions, p clusterrestore.Progress, s settings.Settings) clusterrestore.Options {
	return clusterrestore.Options{Settings: s, Reach: reachTimeout, Progress: p, Command: c.Command}
}

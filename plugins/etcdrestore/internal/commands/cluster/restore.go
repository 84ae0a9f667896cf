package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/protocol/settings"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/restore"
)

// plannedRestore is a restore as plan, run and rollback --to-old-data show it to the user.
type plannedRestore struct {
	*restore.Plan
	cluster *cli.ClusterOptions
	fleet   *fleet.Fleet
	loss    *objectLoss // nil if it was not computed
	checked bool        // the nodes have checked the plan
}

// prepareRestore reads the snapshot, connects to the nodes, and makes the plan. The caller has to close it.
func prepareRestore(ctx context.Context, o *cli.ClusterOptions, request restore.Request) (*plannedRestore, error) {
	reporter := o.Reporter(o.Streams)
	file, err := restore.OpenSnapshot(ctx, request, reporter)
	reporter.Finish()
	if err != nil {
		return nil, err
	}
	over := o.Waiting("the nodes to report their state")
	defer over()
	o.SurveyTimeout = fleet.Timeout
	f, err := cli.Open(ctx, o)
	if err != nil {
		file.Close()
		return nil, err
	}
	plan, err := restore.NewPlan(ctx, f, file, request, advice{ClusterOptions: o})
	if err != nil {
		over()
		o.Disconnect(f.Nodes)
		file.Close()
		return nil, err
	}
	if request.Stored == nil {
		plan.Decision.Snapshot.Path = o.Archives.Name(plan.Decision.Snapshot.Path)
	}
	return &plannedRestore{Plan: plan, cluster: o, fleet: f}, nil
}

// close closes the connections and the snapshot.
func (r *plannedRestore) close() {
	r.cluster.Disconnect(r.fleet.Nodes)
	r.File.Close()
}

func (r *plannedRestore) report() clusterPlanReport {
	loss := r.loss
	if loss != nil && loss.unknown != "" && r.Plan.Decision.Snapshot.Kubernetes == "" && withoutKubernetes(r.Plane) {
		loss = nil // nothing shows that there are objects to compare
	}
	return clusterPlanReport{
		plan: r.Plan.Plan, now: r.Plane.Time, loss: loss, asked: r.checked, upgraded: r.KeepsUpgrade(),
		serves: r.Plane.Verdict.Serving >= max(r.Plane.Verdict.Quorum, 1), onlyEtcd: !hasAPIServer(r.Plane),
	}
}

// check lets the nodes complete and check the plan. If compare is set, it compares the objects in the snapshot with the
// live objects at the same time.
func (r *plannedRestore) check(ctx context.Context, compare bool) error {
	defer r.cluster.Waiting("the nodes to check the plan, and the API server to list its objects")()
	var comparing sync.WaitGroup
	defer comparing.Wait()
	if compare {
		comparing.Go(func() { r.loss = r.compareObjects(ctx) })
	}
	if to := r.Decision.Downgrade; to != "" {
		r.Kubelets = findKubelets(ctx, r.cluster, to, r.Plane.KubernetesErr)
	}
	r.checked = true
	return r.Check(ctx)
}

func (r *plannedRestore) compareObjects(ctx context.Context) *objectLoss {
	switch v := &r.Plane.Verdict; {
	case v.State == topology.StateLost:
		return &objectLoss{unknown: "they are missing in etcd, and the API server may answer from its cache"}
	case v.Serving < v.Quorum: // an API server then accepts requests for objects, but does not answer them
		return findObjectLoss(ctx, r.cluster, r.File, r.Plane.KubernetesErr)
	}
	return findObjectLoss(ctx, r.cluster, r.File, "")
}

// nothingPlanned reports whether check has ended without a plan that is worth showing.
func nothingPlanned(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, noderestore.ErrDowngrade)
}

// confirmAndRun checks and shows the plan, asks for the confirmation, and restores. flags is a struct with settings.
func (r *plannedRestore) confirmAndRun(ctx context.Context, yes bool, flags any, hooks []hook) error {
	streams := r.cluster.Streams
	err := r.check(ctx, true)
	if nothingPlanned(ctx, err) {
		return err
	}
	cli.Show(streams, r.report())
	if err != nil {
		return err
	}
	if !yes {
		fmt.Fprint(streams.ErrOut, r.report().stakes())
	}
	if err := cli.Confirm(ctx, streams, yes, "Stop the control plane on "+english.List(r.Names())+" and restore?"); err != nil {
		return err
	}
	return r.run(ctx, flags, hooks)
}

// run restores, and reports the result.
func (r *plannedRestore) run(ctx context.Context, flags any, hooks []hook) error {
	progress := r.cluster.NewRunProgress(r.ID(), r.Names())
	defer progress.Close()
	options := runOptions(r.cluster, progress, flags)
	options.Hooks = &hookRunner{hooks, r.ID(), r.Names(), progress, progress.Hook, progress.Warn}
	result, err := r.Run(ctx, options)
	progress.Close()
	return finish(ctx, r.cluster, r.fleet, result, r.Plan.Plan, r.Plane, err)
}

// reachTimeout is the time limit for a node that does not answer before anything is stopped.
const reachTimeout = time.Minute

// runOptions returns the options for a run, with the settings in flags.
func runOptions(c *cli.ClusterOptions, p recovery.Progress, flags any) recovery.Options {
	return settings.With(recovery.Options{Reach: reachTimeout, Hold: settings.Hold, Progress: p, Command: c.Command}, flags)
}

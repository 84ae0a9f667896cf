package cluster

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/setrestore"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
)

// plannedSet is the restoration of a StatefulSet.
type plannedSet struct {
	*setrestore.Restore
	cluster *cli.ClusterOptions
	fleet   *fleet.Fleet
}

func (inSet) decode(text []byte) (*clusterrestore.Plan, error) {
	plan, err := setrestore.Decode(text)
	return &plan.Plan, err
}

func (o inSet) plan(ctx context.Context, f *fleet.Fleet, r clusterrestore.Request) (restoration, error) {
	plan, err := setrestore.NewRestore(ctx, f, r)
	return plannedSet{plan, o.ClusterOptions, f}, err
}

func (p plannedSet) check(ctx context.Context, _ bool) error { return p.Check(ctx) }

func (p plannedSet) report() clusterPlanReport {
	return clusterPlanReport{plan: &p.Plan.Plan, set: p.Restore, now: p.Request.Plane.Time, asked: p.Checked, serves: p.Served, onlyEtcd: true, hasOldData: hasOldData(p.Request.Plane)}
}

func (p plannedSet) question() string {
	return "Scale " + p.fleet.Set.String() + " to zero and restore?"
}

func (plannedSet) during(_ context.Context, ask func() error) error { return ask() }

func (p plannedSet) run(ctx context.Context, s settings.Settings, hooks []hook) (ending, error) {
	announce := func(when string) { p.cluster.Note("hook " + when) }
	warn := func(err error) { p.cluster.Say("warning: %v", err) }
	runner := &hookRunner{hooks: hooks, run: p.ID(), nodes: p.Names(), out: p.cluster.Streams.ErrOut, announce: announce, warn: warn}
	result, err := p.Run(ctx, setrestore.Options{Settings: s, Hooks: runner})
	end, err := finishSet(ctx, p.cluster, p.fleet, result, err)
	return end, runner.result(err)
}

// finishSet returns the result of a run. If a restore is complete, it checks the members.
func finishSet(ctx context.Context, o *cli.ClusterOptions, f *fleet.Fleet, result *setrestore.Result, err error) (ending, error) {
	switch {
	case result == nil:
		return ending{}, err
	case result.Rejoin == nil:
		return finish(ctx, o, f, &result.Result, nil, nil, nil, err)
	case err != nil:
		return ending{}, err
	}

	p := result.Rejoin
	report := results.RejoinReport{
		TypeMeta: cli.Kind("NodeRejoin"), Run: p.ID, Outcome: result.Nodes[0].Outcome, Member: p.Pod, ClusterID: p.ClusterID, DataDir: p.DataDir,
	}
	if report.Outcome == string(journal.Complete) {
		report.OldDataDir = p.OldDataDir
	}
	return ending{report, "run " + p.ID + " is finished"}, nil
}

// proceed starts no work pod. The steps start those that they need.
func (inSet) proceed(ctx context.Context, o *ResumeOptions, run string, d direction) error {
	set, err := o.OpenStatefulSet(ctx)
	if err != nil {
		return err
	}
	f := cli.Fleet(&o.ClusterOptions, fleet.Unstarted(set))
	defer o.Disconnect(f.Nodes)
	end, err := inSet{}.workOn(ctx, o, f, run, d)
	return end.print(&o.ClusterOptions, err)
}

func (inSet) workOn(ctx context.Context, o *ResumeOptions, f *fleet.Fleet, run string, d direction) (ending, error) {
	result, err := setrestore.Proceed(ctx, f, run, setrestore.Options{Settings: o.Settings}, d.back)
	return finishSet(ctx, &o.ClusterOptions, f, result, err)
}

func (inSet) oldData(ctx context.Context, o *RollbackOptions, f *fleet.Fleet, run string) (clusterrestore.Request, error) {
	dir, err := scratch.New("")
	if err != nil {
		return clusterrestore.Request{}, hint.New(fmt.Errorf("create a temporary directory: %w", err), "set TMPDIR to a directory that you may write to")
	}
	o.download = dir

	file := snapshot.Input{Path: filepath.Join(dir.Path, "old-data.db")}
	r := clusterrestore.Request{Source: clusterrestore.NewSource(file, nil), RollbackOf: run, Abandon: run == f.Set.Record.Run}
	return r, setrestore.SaveOldData(ctx, f, run, file.Path, o.IgnorePreflight)
}

func (inSet) prune(ctx context.Context, f *fleet.Fleet, r nodeapi.PruneRequest) (*nodeapi.Pruned, error) {
	return setrestore.Prune(ctx, f, r)
}

func (o inSet) journals(_ context.Context, nodes *fleet.Nodes, run string) (restoreReport, error) {
	j, err := setrestore.Journal(nodes.Set, run)
	r := newRestoreReport(j.Name)
	name := nodes.Set.String()
	r.Decision = j.Decision
	r.StatefulSet = name
	r.Nodes = []reportedNode{{Node: name, RunReport: results.NewRunReport(j), Spent: account(j.Events), host: name}}
	for i, spent := range r.Nodes[0].Spent {
		if spent.Step == noderestore.StepReady {
			r.Nodes[0].Spent[i].Activity = "waiting for the members to become healthy"
		}
	}
	return r, err
}

func (inSet) planRejoin(ctx context.Context, o *RejoinOptions, f *fleet.Fleet, pod string) (*plannedRejoin, error) {
	defer o.Waiting("the members to report their state")()
	plan, err := setrestore.NewRejoin(ctx, f, setrestore.RejoinRequest{Pod: pod, ClusterID: o.ClusterID, Ignore: o.IgnorePreflight})
	if err != nil {
		return nil, err
	}
	run := func() (ending, error) {
		result, err := plan.Run(ctx, f, setrestore.Options{Settings: o.Settings})
		return finishSet(ctx, o.ClusterOptions, f, result, err)
	}
	return &plannedRejoin{id: plan.ID, clusterID: plan.ClusterID, report: setRejoinPlan{plan}, question: "Delete the pod " + pod + " and let it rejoin?", run: run}, nil
}

func (inSet) history(ctx context.Context, f *fleet.Fleet) (nodeapi.History, error) {
	return setrestore.History(ctx, f)
}

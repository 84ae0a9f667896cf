package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/runid"
	"github.com/etcd-restore/etcd-restore/internal/protocol/settings"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/results"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/olddata"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/restore"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/stateful"
)

// plannedSet is a restore of a StatefulSet as plan, run and rollback --to-old-data show it to the user.
type plannedSet struct {
	*stateful.Restore
	cluster *cli.ClusterOptions
	fleet   *fleet.Fleet
	close   func()
	checked bool
}

// prepareSet reads the snapshot or the plan in the flags, and makes the plan. The caller has to close it.
func (o *PlanOptions) prepareSet(ctx context.Context) (*plannedSet, error) {
	r := stateful.Request{SkipHashCheck: o.SkipHashCheck, Destroyed: o.Destroyed, Ignore: o.IgnorePreflight}
	text, err := o.planText()
	if err != nil {
		return nil, err
	}
	source := o.Source
	if text != nil {
		if r.Stored, err = stateful.Decode(text); err != nil {
			return nil, err
		}
		source = cmp.Or(o.Snapshot, r.Stored.Decision.Snapshot.Path)
	}
	if source, err = o.Archives.File(ctx, source); err != nil {
		return nil, err
	}
	return prepareSet(ctx, &o.ClusterOptions, source, r)
}

func prepareSet(ctx context.Context, o *cli.ClusterOptions, path string, r stateful.Request) (_ *plannedSet, err error) {
	source, reporter := restore.Request{Snapshot: path, SkipHashCheck: r.SkipHashCheck}, o.Reporter(o.Streams)
	if r.Stored != nil {
		source.Stored = &r.Stored.Plan
	}
	r.File, err = restore.OpenSnapshot(ctx, source, reporter)
	reporter.Finish()
	if err != nil {
		return nil, err
	}
	defer o.Waiting("the work pods to start and report")()
	p := &plannedSet{cluster: o}
	if p.fleet, err = cli.Open(ctx, o); err != nil {
		r.File.Close()
		return nil, err
	}
	p.close = func() {
		o.Disconnect(p.fleet.Nodes)
		r.File.Close()
	}
	if p.Restore, err = stateful.NewRestore(ctx, p.fleet, r); err != nil {
		p.close()
		return nil, err
	}
	if r.Stored == nil {
		p.Decision.Snapshot.Path = o.Archives.Name(p.Decision.Snapshot.Path)
	}
	return p, nil
}

func (p *plannedSet) check(ctx context.Context) error {
	p.checked = true
	return p.Check(ctx)
}

func (p *plannedSet) report() clusterPlanReport {
	return clusterPlanReport{plan: &p.Plan.Plan, set: p.Restore, now: p.Plane.Time, asked: p.checked, serves: p.Served, onlyEtcd: true}
}

// planSet prints the plan, even if the checks fail.
func (o *PlanOptions) planSet(ctx context.Context) error {
	p, err := o.prepareSet(ctx)
	if err != nil {
		return err
	}
	defer p.close()
	if err = p.check(ctx); p.Checks == nil || err != nil && o.Format != cli.Text {
		return err
	}
	report := p.report()
	if err == nil {
		report.next = o.runCommand()
	}
	return cmp.Or(o.Print(o.Streams.Out, report), err)
}

func (o *RunOptions) runSet(ctx context.Context) error {
	p, err := o.prepareSet(ctx)
	if err != nil {
		return err
	}
	defer p.close()
	switch o.DryRun {
	case dryRunClient:
		return o.Print(o.Streams.Out, p.report())
	case dryRunServer:
		err := p.check(ctx)
		return errors.Join(o.Print(o.Streams.Out, p.report()), err)
	}
	return p.confirmAndRun(ctx, o.Yes, o, o.hooks)
}

// confirmAndRun checks and shows the plan, asks for the confirmation, and restores. flags is a struct with settings.
func (p *plannedSet) confirmAndRun(ctx context.Context, yes bool, flags any, hooks []hook) error {
	streams := p.cluster.Streams
	err := p.check(ctx)
	if p.Checks != nil {
		cli.Show(streams, p.report())
	}
	if err != nil {
		return err
	}
	if !yes {
		fmt.Fprint(streams.ErrOut, p.report().stakes())
	}
	if err := cli.Confirm(ctx, streams, yes, "Scale "+p.fleet.Set.String()+" to zero and restore?"); err != nil {
		return err
	}
	options := setOptions(flags)
	options.Hooks = &hookRunner{hooks, p.ID(), p.Names(), streams.ErrOut, func(when string) { p.cluster.Note("hook " + when) }, func(err error) { p.cluster.Say("warning: %v", err) }}
	result, err := p.Run(ctx, options)
	return finishSet(ctx, p.cluster, p.fleet, result, err)
}

// setOptions returns the options for a run, with the settings in flags.
func setOptions(flags any) stateful.Options {
	return settings.With(stateful.Options{Serve: 3 * time.Minute, Sync: 30 * time.Minute}, flags)
}

// finishSet reports the result of a run. If a restore is complete, it checks the members.
func finishSet(ctx context.Context, o *cli.ClusterOptions, f *fleet.Fleet, result *stateful.Result, err error) error {
	switch {
	case result == nil, err != nil && result.Rejoin != nil:
		return err
	case result.Rejoin == nil:
		return finish(ctx, o, f, &result.Result, nil, nil, err)
	}
	p := result.Rejoin
	report := results.RejoinReport{
		TypeMeta: cli.Kind("NodeRejoin"), Run: p.ID, Outcome: result.Nodes[0].Outcome, Member: p.Pod, ClusterID: p.ClusterID, DataDir: p.DataDir,
	}
	if report.Outcome == string(journal.Complete) {
		report.OldDataDir = p.OldDataDir
	}
	return o.PrintDone(o.Streams, "run "+p.ID+" is finished", report)
}

// workOnSet continues or undoes the unfinished run of a StatefulSet. Its steps start the work pods that they need.
func (o *ResumeOptions) workOnSet(ctx context.Context, run string, d direction) error {
	set, err := o.OpenStatefulSet(ctx)
	if err != nil {
		return err
	}
	f := cli.Fleet(&o.ClusterOptions, fleet.Unstarted(set))
	defer o.Disconnect(f.Nodes)
	result, err := d.set(ctx, f, run, setOptions(o))
	return finishSet(ctx, &o.ClusterOptions, f, result, err)
}

// setToOldData restores the data that a run has replaced in a StatefulSet.
func (o *RollbackOptions) setToOldData(ctx context.Context, run string) error {
	path := "etcd-old-data-" + runid.Stamp(time.Now()) + ".db"
	if err := newfile.Check(path, false); err != nil {
		return err
	}
	f, err := cli.Open(ctx, &o.ClusterOptions)
	if err != nil {
		return err
	}
	err = stateful.SaveOldData(ctx, f, run, path, o.IgnorePreflight)
	o.Disconnect(f.Nodes)
	if err != nil {
		return err
	}
	fmt.Fprintf(o.Streams.ErrOut, "The old data is now in %s, as a snapshot.\n", path)
	p, err := prepareSet(ctx, &o.ClusterOptions, path, stateful.Request{Ignore: olddata.OtherChecks(o.IgnorePreflight), Abandon: run == f.Set.Record.Run})
	if err != nil {
		return err
	}
	defer p.close()
	return p.confirmAndRun(ctx, o.Yes, o, nil)
}

// rejoinSet gives a pod of a StatefulSet the data of the other members.
func (o *RejoinOptions) rejoinSet(ctx context.Context, f *fleet.Fleet, pod string) error {
	plan, err := stateful.NewRejoin(ctx, f, stateful.RejoinRequest{Pod: pod, ClusterID: o.ClusterID, Ignore: o.IgnorePreflight})
	if err != nil {
		return err
	}
	if o.DryRun {
		return o.Print(o.Streams.Out, setRejoinPlan{plan})
	}
	cli.Show(o.Streams, setRejoinPlan{plan})
	if err := cli.Confirm(ctx, o.Streams, o.Yes, "Delete the pod "+pod+" and let it rejoin?"); err != nil {
		return err
	}
	result, err := plan.Run(ctx, f, setOptions(o))
	return finishSet(ctx, o.ClusterOptions, f, result, err)
}

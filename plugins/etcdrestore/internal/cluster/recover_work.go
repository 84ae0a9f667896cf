package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// procedure is a remedy that is the procedure of another command.
type procedure struct {
	*recovering
	chosen  *remedy.Remedy
	screen  *screen
	confirm func() error
	ending  remedy.Ending
}

// Run implements remedy.Cluster.
func (r *recovering) Run(ctx context.Context, chosen *remedy.Remedy, confirm func() error) (remedy.Ending, error) {
	p := &procedure{recovering: r, chosen: chosen, screen: r.screenOf(chosen), confirm: confirm}
	work := p.proceed
	switch chosen.Kind {
	case remedy.FixPaths:
		work = p.fixPaths
	case remedy.Rejoin:
		work = p.rejoin
	case remedy.Compact:
		work = p.compact
	case remedy.Restore:
		work = p.restore
	}

	err := work(ctx)
	return p.ending, err
}

// own carries out a run that the next recover may continue without a question.
func (p *procedure) own(run string, do func() (ending, error)) error {
	p.screen.Runs = append(p.screen.Runs, run)
	p.ending.Begun = true
	remedy.Remember(run)

	end, err := do()
	if restored, is := end.report.(clusterResult); is && restored.Outcome == string(journal.Complete) {
		p.report.Restore = &restored
		p.ending.Restored = true
		p.ending.Check = restored.Check
	}
	if err == nil {
		remedy.Forget(run)
	}
	return err
}

func (p *procedure) fixPaths(ctx context.Context) error {
	if err := p.confirm(); err != nil {
		return err
	}
	defer p.Waiting("the kubelets to start etcd")()
	_, err := clusterrestore.FixPaths(ctx, p.fleet, true)
	return err
}

// proceed resumes an unfinished run, or rolls it back.
func (p *procedure) proceed(ctx context.Context) error {
	if err := p.confirm(); err != nil {
		return err
	}

	o := &ResumeOptions{p.ClusterOptions, settings.Defaults()}
	d := resuming()
	if p.chosen.Kind == remedy.Rollback {
		d = rollingBack()
	}

	run := p.chosen.Run
	err := p.own(run, func() (ending, error) { return targetOf(&p.ClusterOptions).workOn(ctx, o, p.fleet, run, d) })
	if undone := errors.Is(err, clusterrestore.ErrNothingStopped) || errors.Is(err, workflow.ErrRolledBack); undone && ctx.Err() == nil {
		p.Say("%v", err)
		p.ending.Undone = true
		return nil
	}
	return err
}

func (p *procedure) rejoin(ctx context.Context) error {
	if err := p.confirm(); err != nil {
		return err
	}

	o := &RejoinOptions{ClusterOptions: &p.ClusterOptions, Mode: p.Mode, Settings: settings.Defaults(), IgnorePreflight: p.IgnorePreflight, plane: p.latest}

	var refusal error // the other nodes still rejoin, because their old data could form a quorum with the refused one
	for _, name := range p.chosen.Members {
		o.startKubelet = slices.Contains(p.chosen.Start, name)
		plan, err := targetOf(&p.ClusterOptions).planRejoin(ctx, o, p.fleet, name)
		o.plane = nil
		if err != nil {
			refusal = cmp.Or(refusal, err)
			continue
		}

		p.fleet.Note("rejoin: " + name)
		if err := p.own(plan.id, plan.run); err != nil {
			return err
		}
	}

	if refusal != nil && p.ending.Begun {
		return fmt.Errorf("%w: %d of %d nodes have rejoined: %w", nodeapi.ErrPartlyDone, len(p.screen.Runs), len(p.chosen.Members), refusal)
	}
	return refusal
}

func (p *procedure) compact(ctx context.Context) error {
	dir, err := secretpath.Snapshots.Path()
	if err != nil {
		return err
	}
	s := p.screen
	s.Snapshot = filepath.Join(dir, snapshotName(p.chosen.Plane))
	s.Notes = append(s.Notes, "the snapshot goes to "+s.Snapshot)
	if err := p.confirm(); err != nil {
		return err
	}

	if _, err := secretpath.Snapshots.Create(); err != nil {
		return err
	}
	err = p.chosen.FreeSpace(ctx, p.fleet, s.Snapshot)
	if reason.IsLocal(err, durable.ErrNoSpace) || reason.IsLocal(err, fs.ErrPermission) {
		return hint.New(err, "%s, and %s", secretpath.Snapshots.Elsewhere(), hint.Again())
	}
	p.report.Warning = stillFull(p.chosen)
	return err
}

// restore does all that changes nothing before the question, so that the screen has the real loss.
func (p *procedure) restore(ctx context.Context) error {
	chosen := p.chosen
	p.fleet.Urgent = true // members that still serve have lost their data

	archives := &cli.NodeArchives{Access: &p.Archives, Fleet: p.fleet, Plane: chosen.Plane}
	defer archives.Close()
	argument, err := archives.Resolve(ctx, p.Backup)
	if err != nil {
		return err
	}

	search := &remedy.Search{Remedy: chosen, Fleet: p.fleet, Archives: archives, Argument: argument, Given: p.given}
	defer search.Close(ctx)
	source, err := search.Best(ctx)
	if err != nil {
		return err
	}
	p.screen.setSource(search)

	request := clusterrestore.Request{
		Source: source.Snapshot(), Plane: chosen.Plane, Destroyed: chosen.Choice.Destroyed, Ignore: p.IgnorePreflight, Mode: p.Mode, Estimate: !p.Yes,
	}
	request.Source.Input.AllowCorrupt = true // the screen has it as a risk
	return p.withPlan(ctx, request, func(plan restoration) error {
		if err := plan.check(ctx, false); err != nil {
			return err
		}

		p.screen.setPlan(plan.report(), chosen, p.Hints())
		if err := p.confirmPlan(ctx, plan); err != nil {
			return err
		}

		search.Uploaded = false
		return p.own(plan.report().plan.ID(), func() (ending, error) { return plan.run(ctx, settings.Defaults(), nil) })
	})
}

// confirmPlan is confirm for a restore, whose snapshot travels while the user reads the screen.
func (p *procedure) confirmPlan(ctx context.Context, plan restoration) error {
	wasAsked := p.chosen.Proposed() != p.chosen
	if p.DryRun || wasAsked || p.request().Accepts(p.chosen) {
		return p.confirm()
	}
	return plan.during(ctx, p.confirm)
}

// withPlan plans a restore, and calls use.
func (r *recovering) withPlan(ctx context.Context, request clusterrestore.Request, use func(restoration) error) error {
	if loan := request.Source.Loan; loan != nil && r.fleet.Set != nil { // a work pod that is replaced needs the snapshot again
		dir, err := scratch.New("")
		if err != nil {
			return err
		}
		defer dir.Discard()

		path := filepath.Join(dir.Path, "salvaged.db")
		if err := loan.Fetch(ctx, loan.Node.Name(), path, func(string) error { return nil }); err != nil {
			return err
		}
		loan.Drop(ctx)

		request.Source = request.Source.Downloaded(path) // Fetch has compared the sums
		defer request.Source.Close()
	}
	return withPlan(ctx, &r.ClusterOptions, r.fleet, request, use)
}

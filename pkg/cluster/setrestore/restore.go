package setrestore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

const (
	stepStop     = "stop/pods" // the downtime begins with it
	stepSetAside = "cutover/old-data"
)

// Run restores the snapshot. It returns a result with an error if the run has begun.
func (p *Restore) Run(ctx context.Context, o Options) (*Result, error) {
	f := p.fleet
	o.Urgent = clusterrestore.IsUrgent(f, p.Request.Plane)
	source, err := p.Request.Source.ForUpload(ctx, o.Urgent)
	if err != nil {
		return nil, err
	}
	r := newRestoring(&driver{Fleet: f, Options: o, record: f.Set.Record}, p.Plan, &source.File)
	if err := r.upload(ctx); err != nil {
		return nil, err
	}
	return r.begin(ctx, p.ID(), p.Plan, r.phases())
}

// restoring carries out a restore.
type restoring struct {
	*driver
	plan     *Plan
	snapshot *transport.File   // nil in a resumed run
	uploaded map[string]string // paths of the snapshot, by work pod
	stopped  bool              // this process has scaled to zero
}

func newRestoring(d *driver, plan *Plan, snapshot *transport.File) *restoring {
	d.Serve = d.ServeFor(plan.Decision.Snapshot.Size)
	return &restoring{driver: d, plan: plan, snapshot: snapshot}
}

// phases returns all steps in order. The journal identifies them by their names, which must not change.
func (r *restoring) phases() []workflow.Phase {
	stop := []workflow.Step{{Name: "pods", Do: r.stop, Undo: r.startOld}}
	cutover := []workflow.Step{{Name: "old-data", Do: inOrder(r.keepStopped, r.onAll(nodeapi.SetAside)), Undo: r.onAll(nodeapi.PutBack)}}
	prove := inOrder(r.keepStopped, r.onAll(nodeapi.Prove))
	if r.plan.StatefulSet.Dismantles {
		stop = append([]workflow.Step{r.commit(r.unchanged)}, stop...)
		cutover[0].Do = inOrder(cutover[0].Do, prove)
	} else {
		cutover = append(cutover, r.commit(prove))
	}

	return []workflow.Phase{
		{Name: "stage", Steps: []workflow.Step{{Name: "data", Do: r.stage, Undo: r.onAll(nodeapi.Unstage)}}},
		{Name: "stop", Steps: stop},
		{Name: "cutover", Steps: append(cutover, workflow.Step{Name: "new-data", Do: r.onAll(nodeapi.Place)})},
		{Name: "start", Steps: []workflow.Step{{Name: "pods", Do: r.start}}},
		{Name: "verify", Steps: []workflow.Step{{Name: "ready", Do: r.serves}}},
		{Name: "post-restore", Steps: []workflow.Step{{Name: "tidy", Do: r.tidy}}},
	}
}

// upload sends the snapshot to all work pods. That changes no claim.
func (r *restoring) upload(ctx context.Context) (err error) {
	progress, over := r.ShowCopy("to the work pods", r.snapshot.Size*int64(len(r.Set.Members)))
	defer over()
	pods := map[string]transport.Node{}
	for _, w := range r.Set.Members {
		pods[w.Name()] = w
	}
	r.uploaded, err = fleet.Distribute(ctx, pods, fleet.UploadSource{File: *r.snapshot}, fleet.DistributeOptions{
		Address:  func(n transport.Node) string { return n.(*statefulset.WorkPod).Address(ctx) },
		Progress: &total{to: progress, sent: map[string]int64{}},
		Warn:     func(err error) { r.Say("warning: %v", err) },
	})
	return err
}

// total adds up the progress of several copies.
type total struct {
	to   transport.Progress
	mu   sync.Mutex
	sent map[string]int64
	sum  int64
}

// Sent implements transport.Progress.
func (t *total) Sent(node string, done, size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sum += done - t.sent[node]
	t.sent[node] = done
	t.to.Sent(node, t.sum, size)
}

// stage writes the new data next to the old data of each member. It fails in a resumed run, which has no snapshot.
func (r *restoring) stage(ctx context.Context) error {
	if r.snapshot == nil {
		return hint.New(errors.New("the restore was interrupted before the new data was written"), "nothing was stopped")
	}
	errs := r.Set.Each(ctx, func(ctx context.Context, w *statefulset.WorkPod) error {
		return retryIfDisconnected(ctx, func(ctx context.Context) error { return r.stageMember(ctx, w) })
	})
	return errors.Join(errs...)
}

func (r *restoring) stageMember(ctx context.Context, w *statefulset.WorkPod) error {
	if err := w.CreateClaims(ctx); err != nil {
		return err
	}

	path, err := r.ensureUploaded(ctx, w)
	if err != nil {
		return err
	}

	return nodeapi.On(w).ChangeVolume(ctx, nodeapi.VolumeRequest{
		Action:   nodeapi.Stage,
		Run:      r.plan.ID(),
		Plan:     *r.plan.forMember(),
		Snapshot: path,
		Urgent:   r.Settings.Urgent,
	})
}

// ensureUploaded returns the path of the snapshot in a work pod. A pod that was replaced gets the snapshot again.
func (r *restoring) ensureUploaded(ctx context.Context, w *statefulset.WorkPod) (string, error) {
	if has, err := nodeapi.On(w).Has(ctx, r.snapshot.SHA256); err == nil && has {
		return r.uploaded[w.Name()], nil
	}
	return transport.Send(ctx, w, *r.snapshot, nil)
}

// unchanged is the last check before the stop. The members check the plan again, because their settings may come from
// a ConfigMap, and because an earlier version may have staged the data.
func (r *restoring) unchanged(ctx context.Context) error {
	if err := r.Set.Unchanged(ctx, r.plan.StatefulSet.Template, 0, r.plan.StatefulSet.Replicas); err != nil {
		return err
	}
	return r.plan.checkMembers(ctx, r.Set)
}

func (r *restoring) stop(ctx context.Context) error {
	if !r.record.Journal.State().Committed {
		if err := r.unchanged(ctx); err != nil {
			return err
		}
	}
	r.stopped = true
	return r.Set.Stop(ctx)
}

// keepStopped returns an error if someone has scaled up since this process scaled to zero. A resumed run scales to zero again.
func (r *restoring) keepStopped(ctx context.Context) error {
	if !r.stopped {
		return r.stop(ctx)
	}
	template := r.plan.StatefulSet.Template
	if r.record.Journal.State().Committed { // only the new data is left to start
		template = ""
	}
	return r.Set.Unchanged(ctx, template, 0)
}

func (r *restoring) start(ctx context.Context) error {
	return r.Set.Start(ctx, r.Serve+r.Set.ReadyDelay())
}

// startOld scales up again. If someone else has chosen another number of replicas, that number stays. The rollback
// also ends if the pods do not serve, because an unfinished run would block the restore or rejoin that repairs them.
func (r *restoring) startOld(ctx context.Context) error {
	if !r.plan.ScaledUp {
		return nil
	}

	err := r.start(ctx)
	if err != nil && !errors.Is(err, statefulset.ErrChanged) {
		return err
	}
	if err == nil && r.plan.Served {
		err = r.awaitServing(ctx, "", r.Set.Names()...)
	}
	r.notServing = err
	return nil
}

// tidy deletes the work pods that have ended. If the snapshot is from the same members, it lets their archiver continue.
func (r *restoring) tidy(ctx context.Context) error {
	same := func(c preflight.Result) bool { return c.Check == "SnapshotOrigin" && c.Severity == preflight.OK }
	passed := func(checks *preflight.Report) bool { return checks != nil && slices.ContainsFunc(checks.Results, same) }
	if slices.ContainsFunc(slices.Collect(maps.Values(r.plan.Checks)), passed) {
		if err := r.Set.Archiver().Keep(ctx); err != nil {
			r.Say("warning: %v; check the archive: %s", err, hint.Plugin("archive status").For(r))
		}
	}
	return r.Set.DeleteWorkPods(ctx, true)
}

func (r *restoring) serves(ctx context.Context) error {
	if err := r.awaitServing(ctx, r.plan.Decision.ClusterID, r.Set.Names()...); err != nil {
		return fmt.Errorf("the new data is in place, but %w", err)
	}
	return nil
}

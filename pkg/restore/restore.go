package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Run restores the members, and creates missing parent directories. If it returns an error, the targets are unchanged,
// and those directories are removed.
func Run(ctx context.Context, cfg Config) (*Plan, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if cfg.Stream != nil {
		cfg.Stream = snapshot.Interruptible(ctx, cfg.Stream)
	}

	r, err := newRun(ctx, cfg)
	if err != nil {
		return nil, err
	}

	if err := r.sweepAll(); err != nil { // do this first, because parts take space that is checked later
		return nil, err
	}
	previewed := r.canPreview()
	if previewed { // return early if the snapshot or the settings are wrong
		if err := r.preview(ctx, (*snapshot.File).BeginsAsKubernetes, nil); err != nil {
			return nil, r.explain(err)
		}
	}

	defer r.cleanUp()
	if err := r.createParts(); err != nil {
		return nil, err
	}
	if err := r.build(ctx); err != nil {
		return nil, r.explain(err)
	}
	if !previewed {
		if err := r.accept(ctx); err != nil {
			return nil, err
		}
	}

	if err := ctx.Err(); err != nil { // after this, an interrupted restore would leave files
		return nil, err
	}
	if err := r.publish(); err != nil {
		return nil, r.explain(err)
	}
	r.noteParents()
	return r.plan, nil
}

// Prepare returns what [Run] would do, without changing anything. It reads the complete snapshot, to check
// its hash and its pages.
func Prepare(ctx context.Context, cfg Config) (*Plan, error) {
	r, err := newRun(ctx, cfg)
	if err != nil {
		return nil, err
	}
	err = r.preview(ctx, (*snapshot.File).Kubernetes, r.check)
	r.noteParents()
	return r.plan, r.explain(err)
}

// Decide returns the revisions that [Run] would use for the snapshot f at a time. It does not check targets,
// and cfg needs none. So Decide can run on a host where nothing is restored.
func Decide(f *snapshot.File, cfg Config, now time.Time) (*Plan, error) {
	if err := cfg.validateCluster(); err != nil {
		return nil, err
	}
	r := &run{Config: cfg, now: now, plan: cfg.describe()}
	return r.plan, r.explain(r.planFrom(f, (*snapshot.File).Kubernetes))
}

// source opens the snapshot for reading it once. The size is -1 if it is not known.
func (r *run) source() (snapshot.Stream, error) {
	switch {
	case r.Stream != nil:
		return snapshot.NewStream(r.Stream)
	case r.Input != nil:
		return r.Input.Stream()
	}
	return snapshot.OpenStream(r.Path)
}

// canPreview reports whether the snapshot can be inspected without reading it completely. If it cannot be opened,
// canPreview returns true, so that preview returns the error.
func (r *run) canPreview() bool {
	if r.Stream != nil || r.Make != nil {
		return false
	}
	s, err := r.source()
	if err != nil {
		return true
	}
	defer s.Close()
	return s.Size >= 0
}

// open opens the snapshot for random access.
func (r *run) open(ctx context.Context) (*snapshot.File, error) {
	switch {
	case r.Stream != nil:
		return snapshot.Spool(r.Path, r.Stream)
	case r.Input != nil:
		return r.Input.Open(ctx)
	}
	return snapshot.OpenContext(ctx, r.Path)
}

// preview makes the decisions from the original snapshot. check, if not nil, reads it completely.
func (r *run) preview(ctx context.Context, kubernetes kubernetesCheck, check func(context.Context, *snapshot.File) error) error {
	f, err := r.open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()

	if err := r.planFrom(f, kubernetes); err != nil {
		return err
	}
	if check != nil {
		if err := check(ctx, f); err != nil {
			return err
		}
	}

	for i := range r.plan.Members {
		r.plan.Members[i].Size = f.Size()
	}
	if err := r.measure(f.Size()); err != nil {
		return err
	}
	return r.accept(ctx)
}

// accept lets the caller refuse the plan.
func (r *run) accept(ctx context.Context) error {
	if r.Accept == nil {
		return nil
	}
	return r.Accept(ctx, r.plan)
}

// planFrom sets the fields of the plan that depend on the snapshot f.
func (r *run) planFrom(f *snapshot.File, kubernetes kubernetesCheck) error {
	if !f.HasTrailer() {
		if err := r.acceptTrailer(digest{state: snapshot.TrailerMissing}); err != nil {
			return err
		}
	}

	d, err := r.decide(f, r.now, kubernetes)
	if err != nil && !r.SkipHashCheck {
		return f.Judge(context.Background(), err)
	}
	if err != nil {
		return err
	}
	r.plan.setDecision(f, d)

	if r.plan.Snapshot.SHA256, err = f.ClaimedSHA256(); err != nil {
		return err
	}
	if f.HasTrailer() { // the trailer is only checked later, but another snapshot is recognized immediately
		if err := r.acceptSum(r.plan.Snapshot.SHA256); err != nil {
			return err
		}
	}
	return nil
}

// explain adds hints to errors of the targets' file systems.
func (r *run) explain(err error) error {
	switch {
	case isNoSpace(err) && hint.Of(err) != "": // the directory for temporary files is full
		return fmt.Errorf("%w: %w", ErrSpace, err)
	case hint.Of(err) != "": // it may concern another file, such as the snapshot
		return err
	case errors.Is(err, os.ErrPermission):
		return hint.New(err, "run it with write permission for that directory, or as root")
	case errors.Is(err, syscall.EROFS):
		return hint.New(err, "choose a directory on another file system: this one is mounted read-only")
	case errors.Is(err, syscall.ENAMETOOLONG):
		return hint.New(err, "choose a shorter name, because the restore appends 22 bytes to it until it is finished")
	case errors.Is(err, syscall.ENOMEM):
		return hint.New(err, "the database is mapped into memory, so raise the limit: ulimit -v unlimited")
	case isNoSpace(err):
		return hint.New(fmt.Errorf("%w: %w", ErrSpace, err), "nothing was changed; free some space, or choose another file system")
	}
	return err
}

// noProgress ignores the progress.
type noProgress struct{}

func (noProgress) Start(string, int64) {}
func (noProgress) Add(int64)           {}
func (noProgress) Finish()             {}

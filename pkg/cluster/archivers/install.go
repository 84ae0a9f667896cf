package archivers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
)

var (
	// ErrUnwell is returned if archivers were installed and do not work.
	ErrUnwell = errors.New("installed, but")
	// ErrAsBefore is returned if the previous archivers were installed again.
	ErrAsBefore = errors.New("the new archivers failed, and the previous ones were installed again")
)

// Installation installs the archivers of a cluster, or changes them.
type Installation struct {
	Cluster *archivepods.Cluster
	Before  archivepods.Installation // the archivers that are installed now
	Config  archivepods.Config       // the caller adds the credentials before Run

	workstation fleet.Workstation
	explain     func(error) error
	confirm     func(context.Context) error // waits for more proof after the pods are ready; may be nil
	begun       time.Time
}

// Plan reads the archivers of a cluster and the settings of its etcd. explain rewords the errors of the API server.
func Plan(ctx context.Context, w fleet.Workstation, cluster *archivepods.Cluster, cfg archivepods.Config, explain func(error) error) (_ *Installation, err error) {
	in := &Installation{Cluster: cluster, Config: cfg, workstation: w, explain: explain, begun: time.Now()}
	if in.Before, err = cluster.Installation(ctx); err != nil {
		return nil, explain(err)
	}
	if in.Config, err = Fit(ctx, cluster, cfg); err != nil {
		return nil, explain(err)
	}
	return in, nil
}

// Check returns the error with which the API server would refuse the archivers. It changes nothing.
func (in *Installation) Check(ctx context.Context) error {
	objects, err := in.Config.Objects()
	if err != nil {
		return err
	}
	if err := in.Cluster.Check(ctx, objects); err != nil {
		return in.explain(err)
	}
	return nil
}

// Run installs the archivers, and waits until they are ready. If they fail, it installs the previous ones again. The
// timeout counts from Plan; with 0, Run does not wait.
func (in *Installation) Run(ctx context.Context, timeout time.Duration) (ready archivepods.Progress, err error) {
	objects, err := in.Config.Objects()
	if err != nil {
		return ready, err
	}

	left := timeout - time.Since(in.begun)
	if timeout > 0 && left <= 0 {
		return ready, hint.New(fmt.Errorf("nothing was changed: it took longer than --install-timeout %s to reach the nodes", timeout), "use a longer --install-timeout")
	}

	if err := in.Cluster.Apply(ctx, objects); err != nil {
		return ready, errors.Join(in.explain(err), in.revert(ctx, objects))
	}

	if timeout <= 0 {
		return ready, nil
	}
	if ready, err = in.await(ctx, left); err != nil {
		return ready, in.failed(ctx, err, objects)
	}
	return ready, nil
}

// failed returns the error for archivers that do not work. It installs the previous ones again, if there were any.
func (in *Installation) failed(ctx context.Context, err error, objects []*unstructured.Unstructured) error {
	switch {
	case ctx.Err() != nil:
		return hint.New(err, "the new archivers are installed, and keep running; to see their progress: %s", hint.Plugin("archive status").For(in.workstation))
	case !in.Before.Exists:
		return fmt.Errorf("%w %w", ErrUnwell, err)
	}
	if failed := in.revert(ctx, objects); failed != nil {
		return hint.New(fmt.Errorf("%w %w; and the previous archivers could not be installed again: %w", ErrUnwell, err, failed),
			"install them again with their previous flags")
	}
	return hint.New(fmt.Errorf("%w: %w", ErrAsBefore, err), "fix that, and install again; if only the first snapshot takes long, use a longer --install-timeout")
}

// revert installs the previous archivers again. It also works after Ctrl-C.
func (in *Installation) revert(ctx context.Context, objects []*unstructured.Unstructured) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fleet.Timeout)
	defer cancel()
	return in.Cluster.BringBack(ctx, in.Before, objects)
}

// await waits until all archivers are ready.
func (in *Installation) await(ctx context.Context, left time.Duration) (ready archivepods.Progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer in.workstation.Waiting(fmt.Sprintf("all archivers to be ready, for up to %s", left.Round(time.Second)))()

	last := ""
	var trust trust
	err = in.Cluster.Wait(ctx, func(p archivepods.Progress) {
		ready = p
		trouble := reason.Stored(p.Reason, p.Says)
		if hopeless(trouble) || trust.over(trouble, time.Now()) {
			end(archivepods.ErrNotArchiving)
		} else if p.Says != "" && p.Says != last {
			in.workstation.Say("%s", p.Says)
			last = p.Says
		}
	})

	if err == nil && in.confirm != nil {
		err = in.confirm(ctx)
	}
	return ready, err
}

// hopeless reports whether an archiver has an error that waiting does not fix.
func hopeless(trouble reason.StoredError) bool {
	return trouble.Is(reason.StoreURL, reason.StoreSetting, reason.StoreDenied, reason.ArchiveKey, reason.ArchiveForged)
}

// vouching is the time that the archivers have to confirm that a restored cluster is the right one. A
// machine that joined after the restore cannot confirm it. After this time, "install" reports that the archive belongs
// to another cluster.
const vouching = 30 * time.Second

// trust measures how long an archiver refuses the cluster because the archive belongs to another one.
type trust struct{ refused time.Time } // start of the current refusal

// over reports whether the time for a confirmation is over.
func (t *trust) over(trouble reason.StoredError, now time.Time) bool {
	if !trouble.Is(reason.OtherCluster) {
		t.refused = time.Time{}
		return false
	}
	if t.refused.IsZero() {
		t.refused = now
	}
	return now.Sub(t.refused) > vouching
}

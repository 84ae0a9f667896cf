package apiserver

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Revision returns the current revision of etcd. It is the revision of a list for which the API server has
// to ask etcd.
func (c *Client) Revision(ctx context.Context) (int64, error) {
	const what = "revision of etcd"
	request, cancel := c.short(ctx)
	defer cancel()
	list, err := c.kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).List(request, metav1.ListOptions{Limit: 1})
	if err != nil {
		return 0, c.explain(ctx, what, err)
	}

	revision, err := strconv.ParseInt(list.ResourceVersion, 10, 64)
	if err != nil || revision <= 0 {
		return 0, fmt.Errorf("%s: %s: the API server answers %q", what, c.server, list.ResourceVersion)
	}
	return revision, nil
}

// Canary checks that clients of the old cluster have to start over. It watches from a revision of that
// cluster, as they will, and the API server must answer that the revision has expired.
//
// It first requests a list at exactly that revision. The API server has no revisions from before its own
// start in memory, so it has to ask etcd. The answer "expired" therefore means that etcd has compacted the
// revision.
//
// Then Canary starts a watch. The API server answers it from its watch cache, which has no revisions from
// before its own start either. Every informer will get the same answer from this server. The watch alone
// would prove little: an API server that has just started answers "expired" even if etcd has not compacted
// anything. But another API server, or a watch that bypasses the cache, could then continue from an old
// revision.
//
// Canary does not check the caches of other API servers. One that was not restarted still has the objects of
// the old cluster. It does not check the etcds either that --etcd-servers-overrides sets for some resources.
func (c *Client) Canary(ctx context.Context, revision int64) error {
	now, err := c.Revision(ctx)
	if err != nil {
		return err
	}
	if revision <= 0 || revision >= now {
		return fmt.Errorf("%w: %d, but etcd is at %d", ErrRevision, revision, now)
	}
	if err := c.listAt(ctx, revision); err != nil {
		return err
	}
	return c.watchFrom(ctx, revision)
}

// listAt checks that a list at a revision returns "expired".
func (c *Client) listAt(ctx context.Context, revision int64) error {
	request, cancel := c.short(ctx)
	defer cancel()
	_, err := c.kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).List(request, metav1.ListOptions{
		Limit:                1,
		ResourceVersion:      strconv.FormatInt(revision, 10),
		ResourceVersionMatch: metav1.ResourceVersionMatchExact,
	})

	switch {
	case err == nil:
		return notCompacted(revision, "it can still be read")
	case apierrors.IsResourceExpired(err):
		return nil
	default:
		return c.explain(ctx, fmt.Sprintf("list at revision %d", revision), err)
	}
}

// watchFrom checks that a watch from a revision returns "expired", either instead of the watch or as its
// first event.
func (c *Client) watchFrom(ctx context.Context, revision int64) error {
	what := fmt.Sprintf("watch from revision %d", revision)
	request, cancel := context.WithTimeout(quiet(ctx), c.opts.RequestTimeout+c.opts.WatchTimeout)
	defer cancel()

	w, err := c.kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).Watch(request, metav1.ListOptions{ResourceVersion: strconv.FormatInt(revision, 10)})
	switch {
	case apierrors.IsResourceExpired(err):
		return nil
	case err != nil:
		return c.explain(ctx, what, err)
	}
	defer w.Stop()

	patience := time.NewTimer(c.opts.WatchTimeout)
	defer patience.Stop()
	select {
	case <-ctx.Done():
		return c.explain(ctx, what, ctx.Err())
	case <-patience.C:
		return notCompacted(revision, "a watch from this revision stays open")
	case event, open := <-w.ResultChan():
		if !open {
			return c.explain(ctx, what, errors.New("it ended without an answer"))
		}
		if event.Type != watch.Error {
			return notCompacted(revision, "a watch from this revision continues")
		}
		if err := apierrors.FromObject(event.Object); !apierrors.IsResourceExpired(err) {
			return c.explain(ctx, what, err)
		}
		return nil
	}
}

func notCompacted(revision int64, why string) error {
	return hint.New(fmt.Errorf("%w: %d: %s", ErrNotCompacted, revision, why),
		"clients of the old cluster may miss changes: restart every API server, controller and kubelet, or restore with the revision raised and compacted")
}

package undo

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Lost describes the deletions of selected objects that a state already contains.
type Lost struct {
	Any      bool              // the history has such a deletion, even if the object has come back
	Paths    []kubeobject.Path // the deleted objects that the cluster is not known to have, sorted
	Revision int64             // the last one that has most of Paths; 0 if Paths is empty
}

// Lost returns the selected objects that were deleted in the history of s, and that a plan from s therefore cannot
// restore. It ignores the objects of controllers. Call it after Plan.
func (c *Cluster) Lost(ctx context.Context, s Snapshot, want Selection) (lost Lost, err error) {
	events, ops, err := s.events(ctx, want)
	if errors.Is(err, kubeobject.ErrNotFound) {
		return lost, nil
	} else if err != nil {
		return lost, err
	}

	var deleted []*past
	for _, p := range events {
		lost.Any = lost.Any || p.deleted && !p.made
		if s.rankOf(p) == rankMissing && p.whole && p.until > s.Index.Compacted {
			deleted = append(deleted, p)
		}
	}

	var missing []*past
	var mu sync.Mutex
	err = each(ctx, deleted, nil, func(ctx context.Context, p *past) error {
		lacks, err := c.lacks(ctx, p.Path)
		if lacks {
			mu.Lock()
			defer mu.Unlock()
			missing = append(missing, p)
		}
		return err
	})
	if err != nil || len(missing) == 0 {
		return lost, err
	}

	slices.SortFunc(missing, func(a, b *past) int {
		return cmp.Or(strings.Compare(a.Resource.String(), b.Resource.String()), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name))
	})
	for _, p := range missing {
		lost.Paths = append(lost.Paths, p.Path)
	}
	lost.Revision = ops.before(Moment{Revision: last(missing).until - 1}, missing, s.Index.Compacted).Revision
	return lost, nil
}

// lacks reports whether an object is missing, is being deleted, or cannot be read.
func (c *Cluster) lacks(ctx context.Context, path kubeobject.Path) (bool, error) {
	live, err := c.get(ctx, c.kindOf(&Item{Path: path}), path.Namespace, path.Name)
	return live == nil || live.GetDeletionTimestamp() != nil, ofConnection(err)
}

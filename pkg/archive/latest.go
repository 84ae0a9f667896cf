package archive

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// VisitLatest calls visit with the newest state, even if a restore would refuse it. If that state is damaged, or
// several timelines seem to be the newest, it calls visit with the last intact state of each timeline that ends after
// since. lost is then why the newest state could not be read.
func (a *Archive) VisitLatest(ctx context.Context, since time.Time, p Progress, visit func(*snapshot.File) error) (lost, err error) {
	sure := *a
	sure.Sure = true
	if lost = sure.visitAt(ctx, Moment{}, p, visit); !IsVerdict(lost) {
		return nil, lost
	}

	lines, _, err := sure.Overview(ctx)
	if err != nil {
		return lost, err
	}
	for _, l := range lines {
		if err := sure.visitEnd(ctx, l, since, p, visit); err != nil {
			return lost, err
		}
	}
	return lost, nil
}

// visitEnd calls visit with the last intact state of a timeline, unless it ends before since. Overview does not read all of a
// large archive, so each candidate may turn out to be damaged.
func (a *Archive) visitEnd(ctx context.Context, l *Line, since time.Time, p Progress, visit func(*snapshot.File) error) error {
	one := *a
	one.Line = l.Name
	for _, f := range slices.Backward(l.Bases) {
		reach, until := f.Reach()
		if until.Before(since) {
			break
		}
		for _, revision := range slices.Compact([]int64{reach, f.Revision}) {
			if err := one.visitAt(ctx, Moment{Revision: revision}, p, visit); !IsVerdict(err) {
				return err
			}
		}
	}
	return nil
}

func (a *Archive) visitAt(ctx context.Context, m Moment, p Progress, visit func(*snapshot.File) error) error {
	past, err := a.Recall(ctx, m, p)
	if err != nil {
		return err
	}
	defer past.Close()
	return past.inspect(ctx, a.momentURL(past.State.Line, m), visit)
}

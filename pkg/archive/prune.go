package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// unfinishedTimeout is how long an archiver may take to complete a base. After that, the base is outdated.
const unfinishedTimeout = 24 * time.Hour

// Outdated returns the bases, with their changes, that are not needed to restore any moment since a time,
// and bases that were never completed. The last base of each timeline is always needed, whatever its age and
// whatever the clock shows (A5). Only an intact base replaces an earlier one.
func (a *Archive) Outdated(ctx context.Context, since time.Time) (out []*Folder, err error) {
	lines, err := a.list(ctx)
	if err != nil {
		return nil, err
	}
	lines = slices.DeleteFunc(lines, func(l *Line) bool { return len(l.Bases)+len(l.Unfinished) == 0 })
	surveyed := *a
	if _, err := surveyed.examineAll(ctx, lines); err != nil {
		return nil, err
	}
	for n, l := range lines {
		if n+1 < len(lines) && a.isReplaced(ctx, l, lines[n+1], since) {
			out = append(out, l.Bases...)
			continue
		}
		replaced := func(f *Folder, by []*Folder) bool {
			return slices.ContainsFunc(by, func(later *Folder) bool { return later.complete && f.replacedBy(later, since) })
		}
		for _, f := range l.Unfinished {
			// If only the description is lost, an earlier base leads to the changes.
			needed := len(f.Changes) > 0 && !replaced(f, l.Bases) && (len(l.Bases) > 0 || n+1 == len(lines))
			if f.Taken.Before(since.Add(-unfinishedTimeout)) && !needed {
				out = append(out, f)
			}
		}
		for i, f := range l.Bases[:max(0, len(l.Bases)-1)] {
			if replaced(f, l.Bases[i+1:]) {
				out = append(out, f)
			}
		}
	}
	return out, nil
}

// replacedBy reports whether a later base leads to every state since a time to which f leads. The snapshot
// of a later base alone does not: another archiver may still store changes after f, and some changes after
// the later base may have been received only after that time.
func (f *Folder) replacedBy(later *Folder, since time.Time) bool {
	if later.Taken.After(since) || later.Taken.Before(f.Taken) {
		return false
	}
	known := later.Revision // up to this revision, later has the changes that were received until since
	for _, p := range later.Changes {
		if p.From <= known && !p.Until.After(since) {
			known = max(known, p.To)
		}
	}
	return !slices.ContainsFunc(slices.Concat(f.Changes, f.lost), func(p Piece) bool { return p.To > known || p.Until.After(since) })
}

// Forgotten is the reason in an Origin if the new timeline has the same history as the one before. Only the
// changes in between are missing, because the cluster had compacted them before an archiver could read them.
const Forgotten = "the cluster no longer had what came after it"

// isReplaced reports whether the next timeline has the same history, and is old enough to replace l.
func (a *Archive) isReplaced(ctx context.Context, l, next *Line, since time.Time) bool {
	if len(l.Bases) == 0 || len(next.Bases) == 0 || !next.Bases[0].complete || next.Bases[0].Taken.After(since) {
		return false
	}
	first, err := a.ReadBase(ctx, next.Bases[0])
	return err == nil && first.Continues != nil && first.Continues.Line == l.Name && first.Continues.Why == Forgotten
}

// Delete removes a base and its changes. It removes the description first, so that readers never find an
// incomplete base.
func (a *Archive) Delete(ctx context.Context, f *Folder) error {
	if err := a.notePruned(ctx, f); err != nil && !errors.Is(err, bucket.ErrDenied) { // deleting does not need the permission to write
		return err
	}
	a.deleted = append(a.deleted, f)
	if err := a.Bucket.Delete(ctx, f.path(baseName)); err != nil {
		return err
	}
	for e, err := range a.Bucket.List(ctx, f.path(""), "") {
		if err != nil {
			return err
		}
		if err := a.Bucket.Delete(ctx, e.Name); err != nil {
			return err
		}
	}
	return nil
}

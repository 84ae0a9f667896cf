package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// checkHole examines a time after the end of the changes that lead to past. It returns an error if the changes of
// that time were pruned or are lost. Otherwise it returns when an archiver was running again, or zero.
func (s finder) checkHole(ctx context.Context, past *Past) (heard time.Time, err error) {
	m := s.moment
	l := lineOf(s.listed, past.folder)
	next, err := s.baseAfter(ctx, l, past.folder.Name)
	if err != nil {
		return heard, err
	}

	if next != nil {
		b, err := s.ReadBase(ctx, next)
		if err != nil && !isDamage(err) {
			return heard, err
		}
		next.lineage = b.lineage()
		if err == nil && l.lostBefore(past.State.Revision, next) && !prunedAt(s.listed, past.folder, m, true) {
			err := fmt.Errorf("%w: the changes from %s to %s are missing", ErrGap, formatTime(past.State.Until), formatTime(next.Taken))
			return heard, s.hintNearest(ctx, err, past.State)
		}
	}

	switch {
	case prunedAt(s.listed, past.folder, m, false):
		return heard, s.hintNearest(ctx, s.errPruned(), past.State)
	case next != nil:
		return next.Taken, nil
	}
	return firstAfter(s.listed, m.Time), nil
}

// prunedAt reports whether prune has deleted changes between the base f and a moment. With surely, the moment must
// be before the last base that it has pruned, so that it cannot be in a loss that follows.
func prunedAt(lines []*Line, f *Folder, m Moment, surely bool) bool {
	prunedBefore := f.thinned
	prunedAfter := false

	for _, l := range lines {
		for _, pruned := range l.recorded() {
			between := pruned.Taken.After(f.Taken) && pruned.precedes(m)
			if between && !prunedBefore {
				prunedBefore = !l.resumes(pruned, m)
			}
			if pruned.Line == f.Line && !pruned.precedes(m) {
				prunedAfter = true
			}
		}
	}
	return prunedBefore && (prunedAfter || !surely)
}

// resumes reports whether a whole folder began between a pruned one and a moment. The hole ends there, even if the
// changes of an earlier folder reach further: several archivers can write at the same time.
func (l *Line) resumes(pruned *Folder, m Moment) bool {
	return slices.ContainsFunc(l.Bases, func(f *Folder) bool {
		_, recorded := l.prunings[f.Name]
		whole := f.complete() && !recorded
		return whole && f.Name > pruned.Name && f.precedes(m)
	})
}

// prunedError is an [ErrNotCovered] for a moment that was archived.
type prunedError struct{ error }

func (prunedError) Is(target error) bool { return target == ErrNotCovered }

func (s finder) errPruned() error {
	return prunedError{fmt.Errorf("%s is no longer in %s: archive prune has deleted the changes of that time", s.moment, s.Bucket.URL())}
}

// holeError returns an error if a revision that no base leads to is known to be pruned or lost, and else nil.
func (s finder) holeError(ctx context.Context) error {
	m := s.moment
	var before State

	for _, l := range s.listed {
		_, _, from, to := l.Ends()
		if m.Revision <= from {
			continue
		}

		f := l.base(m)
		reach, until := f.Reach()
		before = State{Line: l.Name, Revision: reach, Until: until}
		switch {
		case m.Revision >= to:
		case prunedAt([]*Line{l}, f, m, false):
			return s.hintNearest(ctx, s.errPruned(), before)
		default:
			return s.hintNearest(ctx, fmt.Errorf("%w: %s is missing from %s", ErrGap, m, s.Bucket.URL()), before)
		}
	}

	if before.Line == "" || m.Revision > Highest(s.listed) {
		return nil
	}

	all, err := s.list(ctx, lister.last) // the revision is between two timelines, perhaps in one without a base
	for _, l := range all {
		if slices.ContainsFunc(l.recorded(), func(f *Folder) bool { return f.precedes(m) && m.Revision <= max(f.Revision, l.prunings[f.Name].to) }) {
			return s.hintNearest(ctx, s.errPruned(), before)
		}
	}
	return err
}

// firstSecond returns the first whole second that selects the snapshot of f.
func (f *Folder) firstSecond() time.Time { return roundUp(f.Taken) }

// roundUp returns the first whole second that is not before t. A URL has no fractions of a second.
func roundUp(t time.Time) time.Time { return t.Add(time.Second - 1).Truncate(time.Second) }

// hintNearest adds to err the state before a moment, and the first one after it.
func (s finder) hintNearest(ctx context.Context, err error, before State) error {
	name := func(line string, revision int64, at time.Time) string {
		url := s.momentURL(line, Moment{Revision: revision})
		if len(s.listed) == 1 && s.Line == "" {
			url = fmt.Sprintf("%s@%s", s.Bucket.URL(), Moment{Revision: revision})
		}
		return fmt.Sprintf("%s (%s)", hint.Path(url), formatTime(at))
	}

	for _, f := range basesOf(s.listed) {
		if f.thinned && f.Line == before.Line && f.Revision == before.Revision {
			before.Until = f.firstSecond()
		}
	}

	for _, l := range s.listed {
		if l.Name < before.Line {
			continue
		}
		if next, failed := s.baseAfter(ctx, l, ""); failed == nil && next != nil {
			return hint.New(err, "the nearest points in time are %s and %s", name(before.Line, before.Revision, before.Until), name(l.Name, next.Revision, next.firstSecond()))
		}
	}
	return hint.New(err, "the nearest point in time is %s", name(before.Line, before.Revision, before.Until))
}

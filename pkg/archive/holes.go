package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// Within a timeline, each base continues the changes before it. If it does not, there are three reasons: prune has
// deleted changes and recorded it, no archiver was running, or changes are lost. The functions here tell them apart.

// accounted returns the revision up to which the changes before f exist or were pruned. They exist up to at.
func (l *Line) accounted(at int64, f *Folder) int64 {
	if f.thinned || l.deleted(f) {
		return max(at, f.Revision)
	}
	reach := at
	for name, p := range l.prunings {
		switch {
		case name >= f.Name:
		case p.to > 0:
			reach = max(reach, min(p.to, f.Revision))
		case !slices.ContainsFunc(l.Bases, func(kept *Folder) bool { return name < kept.Name && kept.Name < f.Name }):
			return max(at, f.Revision) // the record does not say where the hole ends
		}
	}
	return reach
}

// lostBefore reports whether changes between revision at and a base were archived, and are missing. The description
// of the base must have been read.
func (l *Line) lostBefore(at int64, f *Folder) bool {
	if at >= f.Revision {
		return false
	}
	at = l.accounted(at, f)
	return at < f.Revision && (f.begin() > at+1 || l.followsLost(f))
}

// followsLost reports whether the folder immediately before the base f is missing. An older folder proves no loss
// there: f can name it because its archiver did not know the bases that other archivers had added since.
func (l *Line) followsLost(f *Folder) bool {
	if _, pruned := l.prunings[f.follows]; pruned || f.follows == "" {
		return false
	}
	return !slices.ContainsFunc(l.Bases, func(b *Folder) bool {
		between := f.follows < b.Name && b.Name < f.Name
		return b.Name == f.follows || between
	})
}

// Gaps returns the revisions between the ends of the timeline that no snapshot leads to, except for those that prune
// has deleted. It needs a Line from Survey.
func (l *Line) Gaps() (gaps []Gap) {
	bases := slices.SortedFunc(slices.Values(l.Bases), func(a, b *Folder) int { return cmp.Compare(a.begin(), b.begin()) })
	at := l.Bases[0].Revision - 1
	for _, f := range bases {
		if begin := f.begin(); begin > at+1 {
			if at = l.accounted(at, f); begin > at+1 {
				gaps = append(gaps, Gap{at + 1, begin - 1})
			}
		}
		reach, _ := f.Reach()
		at = max(at, reach)
	}
	return gaps
}

// LostPeriods returns the beginning and the end of each period that was archived, but whose changes are missing or
// damaged. No time between them can be restored. A later snapshot may still contain the revisions, but not their
// times. It needs a Line from Survey.
func (l *Line) LostPeriods() (periods [][2]time.Time) {
	reaches, ends := make([]int64, len(l.Bases)), make([]time.Time, len(l.Bases))
	for i, f := range l.Bases {
		reaches[i], ends[i] = f.Reach()
	}
	for i, f := range l.Bases {
		var to time.Time
		for _, p := range slices.Concat(f.Changes, f.lost) {
			if p.To > reaches[i] {
				to = later(to, p.Until)
			}
		}
		from, covered := ends[i], false
		for j, other := range l.Bases {
			coveredByOther := j != i && !other.Taken.After(from) && ends[j].After(from)
			covered = covered || coveredByOther
		}
		next := slices.IndexFunc(l.Bases, func(next *Folder) bool { return next.Taken.After(from) })
		// Another folder can reach further, although it seems to end earlier: a clock was set back, or its archiver
		// could not confirm its last changes.
		reach := slices.Max(reaches[:max(next, i+1)])
		switch {
		case covered:
		case next >= 0 && (!to.IsZero() || l.lostBefore(reach, l.Bases[next])):
			periods = append(periods, [2]time.Time{from, l.Bases[next].Taken})
		case !to.IsZero():
			periods = append(periods, [2]time.Time{from, to})
		}
	}
	return slices.Compact(periods)
}

// Thinned returns the bases whose changes prune has deleted. Only their own moments can be restored.
func (l *Line) Thinned() []*Folder {
	return slices.DeleteFunc(slices.Clone(l.Bases), func(f *Folder) bool { return !f.thinned })
}

// ThinnedPeriods returns the beginning and the end of each period whose changes prune has deleted, between the ends
// of the timeline. Only the moments of the bases in Thinned can be restored in them.
func (l *Line) ThinnedPeriods() (periods [][2]time.Time) {
	recorded := l.recorded()
	for i, f := range l.Bases[:len(l.Bases)-1] {
		next := l.Bases[i+1]
		reach, from := f.Reach()
		between := slices.ContainsFunc(recorded, func(r *Folder) bool { return r.Name > f.Name && r.Name < next.Name })
		continuous := !f.thinned && (!between || reach >= next.Revision)
		if continuous || !from.Before(next.Taken) {
			continue
		}
		if n := len(periods); n > 0 && f.thinned && periods[n-1][1].Equal(f.Taken) {
			periods[n-1][1] = next.Taken
		} else {
			periods = append(periods, [2]time.Time{from, next.Taken})
		}
	}
	return periods
}

// missingSnapshots returns the bases that prune has kept, and that are gone.
func (l *Line) missingSnapshots() []*Folder {
	return slices.DeleteFunc(l.recorded(), func(f *Folder) bool {
		return l.deleted(f) || l.beingCopied(f) || slices.ContainsFunc(l.Bases, func(b *Folder) bool { return b.Name == f.Name })
	})
}

// beingCopied reports whether a folder is unfinished, and follows all bases of the newest timeline. Prune never thins
// out such a folder, but Copy stores the record of a thinned folder before its description.
func (l *Line) beingCopied(f *Folder) bool {
	return !l.continued && !slices.ContainsFunc(l.Bases, func(b *Folder) bool { return b.Name >= f.Name }) &&
		slices.ContainsFunc(l.Unfinished, func(u *Folder) bool { return u.Name == f.Name && u.snapshot > 0 && u.description == 0 })
}

func errKept(f *Folder) error {
	return fmt.Errorf("%w: %s is missing, although prune has kept this snapshot", ErrForged, f.path(baseName))
}

// checkHole examines a time after the end of the changes that lead to past. It returns an error if the changes of
// that time were pruned or are lost. Otherwise it returns when an archiver was running again, or zero.
func (a *Archive) checkHole(ctx context.Context, lines []*Line, past *Past) (heard time.Time, err error) {
	m, l := past.moment, lineOf(lines, past.folder)
	next, err := a.baseAfter(ctx, l, m)
	if err != nil {
		return heard, err
	}
	if next != nil {
		b, err := a.ReadBase(ctx, next)
		if err != nil && !isDamage(err) {
			return heard, err
		}
		next.compacted, next.follows = b.Compacted, b.Follows
		if err == nil && l.lostBefore(past.State.Revision, next) && !prunedAt(lines, past.folder, m, true) {
			err := fmt.Errorf("%w: the changes from %s to %s are missing", ErrGap, formatTime(past.State.Until), formatTime(next.Taken))
			return heard, a.hintNearest(ctx, err, lines, past.State, m)
		}
	}
	switch {
	case prunedAt(lines, past.folder, m, false):
		return heard, a.hintNearest(ctx, a.errPruned(m), lines, past.State, m)
	case next != nil:
		return next.Taken, nil
	}
	return firstAfter(lines, m.Time), nil
}

// prunedAt reports whether prune has deleted changes between the base f and a moment. With surely, the moment must
// be before the last base that it has pruned, so that it cannot be in a loss that follows.
func prunedAt(lines []*Line, f *Folder, m Moment, surely bool) bool {
	before, after := f.thinned, false
	for _, l := range lines {
		for _, r := range l.recorded() {
			before = before || r.Taken.After(f.Taken) && r.precedes(m) && !l.resumes(r, m)
			after = after || r.Line == f.Line && !r.precedes(m)
		}
	}
	return before && (after || !surely)
}

// resumes reports whether a whole folder began between a pruned one and a moment. The hole ends there, even if the
// changes of an earlier folder reach further: several archivers can write at the same time.
func (l *Line) resumes(pruned *Folder, m Moment) bool {
	return slices.ContainsFunc(l.Bases, func(f *Folder) bool {
		_, recorded := l.prunings[f.Name]
		whole := f.complete && !recorded
		return whole && f.Name > pruned.Name && f.precedes(m)
	})
}

// prunedError is an [ErrNotCovered] for a moment that was archived.
type prunedError struct{ error }

func (prunedError) Is(target error) bool { return target == ErrNotCovered }

func (a *Archive) errPruned(m Moment) error {
	return prunedError{fmt.Errorf("%s is no longer in %s: archive prune has deleted the changes of that time", m, a.Bucket.URL())}
}

// holeError returns an error if a revision that no base leads to is between two bases of a timeline, and else nil.
func (a *Archive) holeError(ctx context.Context, lines []*Line, m Moment) error {
	for _, l := range lines {
		if _, _, from, to := l.Ends(); m.Revision <= from || m.Revision >= to {
			continue
		}
		f := l.base(m)
		reach, until := f.Reach()
		err := a.errPruned(m)
		if !prunedAt([]*Line{l}, f, m, false) {
			err = fmt.Errorf("%w: %s is missing from %s", ErrGap, m, a.Bucket.URL())
		}
		return a.hintNearest(ctx, err, lines, State{Line: l.Name, Revision: reach, Until: until}, m)
	}
	return nil
}

// hintNearest adds to err the state before a moment, and the first one after it.
func (a *Archive) hintNearest(ctx context.Context, err error, lines []*Line, before State, m Moment) error {
	name := func(line string, revision int64, at time.Time) string {
		url := a.momentURL(line, Moment{Revision: revision})
		if len(lines) == 1 && a.Line == "" {
			url = fmt.Sprintf("%s@%s", a.Bucket.URL(), Moment{Revision: revision})
		}
		return fmt.Sprintf("%s (%s)", hint.Path(url), formatTime(at))
	}
	for _, l := range lines {
		if l.Name < before.Line {
			continue
		}
		if next, failed := a.baseAfter(ctx, l, m); failed == nil && next != nil {
			return hint.New(err, "the nearest moments are %s and %s", name(before.Line, before.Revision, before.Until), name(l.Name, next.Revision, next.Taken))
		}
	}
	return hint.New(err, "the nearest moment is %s", name(before.Line, before.Revision, before.Until))
}

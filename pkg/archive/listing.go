package archive

import (
	"context"
	"slices"
	"time"
)

// An archive of a year has three million segments, and a task needs those of a day or two. The functions here choose
// the folders to list by their names. The other folders stay in Line.Bases, as bases without changes.

// LinesAt returns all timelines with their ends, and with the changes that lead to a moment. Other folders are
// [Folder.Partial]. It returns ErrEmpty if there is no timeline.
func (a *Archive) LinesAt(ctx context.Context, m Moment) ([]*Line, error) {
	return a.lines(ctx, func(ctx context.Context, lines []*Line) error {
		return each(ctx, lines, func(ctx context.Context, l *Line) error {
			n := len(l.Bases)
			if inside := n > 0 && !l.Bases[n-1].precedes(m); inside || !l.continued {
				if err := a.listAt(ctx, l, m); err != nil || !inside {
					return err
				}
			}
			return a.listEnds(ctx, []*Line{l})
		})
	})
}

// ListPeriod adds the changes from one time to another to the result of LinesAt. If to is zero, the period has no end.
func (a *Archive) ListPeriod(ctx context.Context, lines []*Line, from, to time.Time) error {
	for _, l := range lines {
		if _, last, _, _ := l.Ends(); last.Before(from) && l != lines[len(lines)-1] {
			continue
		}
		inside := slices.DeleteFunc(slices.Clone(l.Bases), func(f *Folder) bool { return f.Taken.Before(from) || !f.precedes(Moment{Time: to}) })
		if err := eachLimited(ctx, daysAtOnce, inside, a.listWhole); err != nil {
			return err
		}
		if err := a.listAt(ctx, l, Moment{Time: from}); err != nil {
			return err
		}
	}
	return nil
}

// lastLines is among how many timelines an archiver looks for the newest one at first. Their names begin with a
// time, and clocks can be wrong.
const lastLines = 3

// newestLines is LinesAt for the newest state. It leaves out older timelines if it can.
func (a *Archive) newestLines(ctx context.Context) ([]*Line, error) {
	lines, _, err := a.root(ctx)
	if err != nil {
		return nil, err
	}
	lines = lines[max(0, len(lines)-lastLines):]
	err = a.listLines(ctx, lines, false, func(ctx context.Context, lines []*Line) error {
		open := slices.DeleteFunc(slices.Clone(lines), func(l *Line) bool { return l.continued })
		return each(ctx, open, func(ctx context.Context, l *Line) error { return a.listAt(ctx, l, Moment{}) })
	})
	if lines = slices.DeleteFunc(lines, func(l *Line) bool { return l.continued || len(l.Bases) == 0 }); err != nil || len(lines) > 0 {
		return lines, err
	}
	return a.LinesAt(ctx, Moment{})
}

// listAll is the filler that lists everything.
func (a *Archive) listAll(ctx context.Context, lines []*Line) error {
	return each(ctx, basesOf(lines), a.listWhole)
}

// listLast is the filler that only finds the last complete base of each timeline, without its changes.
func (a *Archive) listLast(ctx context.Context, lines []*Line) error {
	return each(ctx, lines, func(ctx context.Context, l *Line) error {
		defer l.separate()
		for _, f := range slices.Backward(l.Bases) {
			if err := a.listBase(ctx, f); err != nil || f.complete {
				return err
			}
		}
		return nil
	})
}

// listBase finds out whether a base is complete.
func (a *Archive) listBase(ctx context.Context, f *Folder) error {
	if f.listed != onlyName {
		return nil
	}
	return a.listFolder(ctx, f, afterChanges)
}

// baseAfter returns the first complete base after a moment, or nil.
func (a *Archive) baseAfter(ctx context.Context, l *Line, m Moment) (*Folder, error) {
	defer l.separate()
	for _, f := range l.Bases {
		if f.precedes(m) {
			continue
		}
		if err := a.listBase(ctx, f); err != nil || f.complete {
			return f, err
		}
	}
	return nil, nil
}

// listAt lists the folders of a timeline that can lead to a moment.
func (a *Archive) listAt(ctx context.Context, l *Line, m Moment) error {
	return a.listBack(ctx, l, m, a.listWhole)
}

// longestFolder is how long before a base without changes another folder is expected to have begun that is still
// being written. "archive --once" adds such bases beside a running archiver. Base.Alone ends the search earlier.
const longestFolder = 8 * 24 * time.Hour

// listBack calls list for the folders before a moment, the latest first, until one is complete and has changes. It
// then looks for earlier folders that lead farther.
func (a *Archive) listBack(ctx context.Context, l *Line, m Moment, list func(context.Context, *Folder) error) error {
	defer l.separate()
	before := slices.DeleteFunc(slices.Clone(l.Bases), func(f *Folder) bool { return !f.precedes(m) })
	var latest *Folder // the first complete one that was found
	for end := len(before); end > 0; {
		begin := max(0, end-1-(len(before)-end)/4) // several at once if there are many without changes
		if err := each(ctx, before[begin:end], list); err != nil {
			return err
		}
		for ; end > begin; end-- {
			f := before[end-1]
			if f.complete && len(f.Changes) > 0 {
				return a.listRivals(ctx, l, f, before[:end-1], m)
			}
			if f.complete && latest == nil {
				latest = f
			}
			if latest != nil && (f.thinned || latest.Taken.Sub(f.Taken) > longestFolder) {
				return nil
			}
			if latest != nil && slices.Index(before, latest)-(end-1) == rivals && a.isAlone(ctx, latest) {
				return nil
			}
		}
		if latest == nil && len(a.SoftDeleted()) > 2*manySegments { // only a repair helps, so do not list the rest
			for _, f := range before {
				f.complete = false
			}
			return nil
		}
	}
	return nil
}

// isAlone reports whether a base is known to follow no changes.
func (a *Archive) isAlone(ctx context.Context, f *Folder) bool {
	b, err := a.ReadBase(ctx, f)
	return err == nil && b.Alone
}

// listEnds is the filler that lists the last segments of each timeline.
func (a *Archive) listEnds(ctx context.Context, lines []*Line) error {
	return each(ctx, lines, func(ctx context.Context, l *Line) error {
		return a.listBack(ctx, l, Moment{}, func(ctx context.Context, f *Folder) error { return a.listEnd(ctx, l, f) })
	})
}

// rivals is how many folders before the latest one may still have been written. An archiver that could not reach
// the store uploads its changes later, into the folder that it knows.
const rivals = 2

// If bases are frequent, there are more rivals.
const (
	shortRivals       = 8
	shortRivalsWithin = 36 * time.Hour
)

// listRivals lists those of the earlier folders whose last segments lead farther toward a moment than f.
func (a *Archive) listRivals(ctx context.Context, l *Line, f *Folder, earlier []*Folder, m Moment) error {
	reach, until := f.reachUntil(m.Time)
	farther := func(p Piece) bool { return p.To > reach || p.To == reach && p.Until.After(until) }
	left, needsBase := rivals, false
	for i, rival := range slices.Backward(earlier) {
		if left--; left < 0 && (left < rivals-shortRivals || f.Taken.Sub(earlier[i+1].Taken) > shortRivalsWithin) {
			break
		}
		if err := a.listEnd(ctx, l, rival); err != nil {
			return err
		}
		if needsBase || slices.ContainsFunc(rival.Changes, farther) {
			if err := a.listWhole(ctx, rival); err != nil {
				return err
			}
			left, needsBase = rivals, !rival.complete // its changes can continue the folder before it
		}
	}
	return nil
}

// listEnd lists the last segments of a folder. Stores only list forward. So it guesses where the folder ends: at the
// next base, or after as many revisions as the folder before it. It begins earlier until it finds a segment.
func (a *Archive) listEnd(ctx context.Context, l *Line, f *Folder) error {
	if !f.Partial() || len(f.Changes) > 0 {
		return nil
	}
	var revisions int64
	var period time.Duration
	var parts []float64
	switch i := slices.Index(l.Bases, f); {
	case i+1 < len(l.Bases):
		revisions, period, parts = l.Bases[i+1].Revision-f.Revision, l.Bases[i+1].Taken.Sub(f.Taken)-time.Minute, []float64{1, 0.996, 0.9}
	case i > 0:
		revisions, period, parts = f.Revision-l.Bases[i-1].Revision, f.Taken.Sub(l.Bases[i-1].Taken), []float64{0.9, 0.6, 0.3}
	}
	for _, part := range parts {
		if period < time.Hour || !f.Partial() { // a short list is cheaper than several guesses
			break
		}
		after := changesFrom(f.Revision+int64(part*float64(revisions)), f.Taken.Add(time.Duration(part*float64(period))))
		if err := a.listFolder(ctx, f, after); err != nil || f.complete && len(f.Changes) > 0 {
			return err
		}
	}
	return a.listWhole(ctx, f)
}

// Overview lists whole folders until it has this many segments, which is almost two days, or this many folders.
const (
	manySegments = 15_000
	manyFolders  = 32
)

// listRecent is the filler that lists the newest folders, and the ends of the others.
func (a *Archive) listRecent(ctx context.Context, lines []*Line) error {
	segments := 0
	folders := slices.DeleteFunc(basesOf(lines), func(f *Folder) bool { return f.thinned })
	for _, f := range slices.Backward(folders[max(0, len(folders)-manyFolders):]) {
		if err := a.listWhole(ctx, f); err != nil {
			return err
		}
		if segments += f.segments; segments >= manySegments || a.old {
			break
		}
	}
	err := each(ctx, basesOf(lines), func(ctx context.Context, f *Folder) error { return a.listEnd(ctx, lineOf(lines, f), f) })
	estimateSizes(basesOf(lines))
	return err
}

// estimateSizes adds to partial folders as many bytes per second as the segments of the others have.
func estimateSizes(folders []*Folder) {
	var bytes, seconds float64
	for _, f := range folders {
		if _, until := f.Reach(); !f.Partial() && len(f.Changes) > 0 {
			bytes, seconds = bytes+float64(f.Size-f.snapshot), seconds+until.Sub(f.Taken).Seconds()
		}
	}
	for _, f := range folders {
		if f.Partial() && len(f.Changes) > 0 && seconds > 0 {
			f.Size += int64(bytes / seconds * max(0, f.Changes[0].Until.Sub(f.Taken).Seconds()))
		}
	}
}

// beginning returns a moment before all bases.
func beginning() Moment { return Moment{Time: time.Unix(0, 0)} }

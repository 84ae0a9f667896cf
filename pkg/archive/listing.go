package archive

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// An archive of a year has three million segments, and a task needs those of a day or two. The functions here choose
// the folders to list. The other folders stay in Line.Bases, as bases without changes.

// LinesAt returns all timelines with their ends, and with the changes that lead to a moment. Other folders are
// [Folder.Partial]. It returns ErrEmpty if there is no timeline.
func (a *Archive) LinesAt(ctx context.Context, m Moment) ([]*Line, error) {
	return a.listerAt(m).lines(ctx, lister.toMoment)
}

// listerAt returns the lister for a restore.
func (a *Archive) listerAt(m Moment) lister {
	return lister{Archive: a, rivals: unmarkedRivals, moment: m}
}

// ListPeriod adds the changes from one time to another to the result of LinesAt. If to is zero, the period has no end.
func (a *Archive) ListPeriod(ctx context.Context, lines []*Line, from, to time.Time) error {
	for _, l := range lines {
		if _, last, _, _ := l.Ends(); last.Before(from) && l != lines[len(lines)-1] {
			continue
		}
		inside := where(l.Bases, func(f *Folder) bool { return !f.Taken.Before(from) && f.precedes(Moment{Time: to}) })
		if err := task.UntilError(ctx, daysAtOnce, inside, a.listWhole); err != nil {
			return err
		}
		if err := a.listerAt(Moment{Time: from}).at(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// lastLines is among how many timelines an archiver looks for the newest one, before it looks at all.
const lastLines = 3

// newestLines is LinesAt for the newest state. It leaves out older timelines if it can.
func (s lister) newestLines(ctx context.Context) ([]*Line, error) {
	lines, _, err := s.root(ctx)
	if err != nil {
		return nil, err
	}

	lines = lines[max(0, len(lines)-lastLines):]
	err = s.listLines(ctx, lines, false, func(s lister, ctx context.Context, lines []*Line) error {
		return each(ctx, where(lines, (*Line).isOpen), s.at)
	})

	lines = where(lines, (*Line).isOpen)
	if err != nil {
		return lines, err
	}
	if len(lines) > 0 {
		return lines, nil
	}
	return s.lines(ctx, lister.toMoment)
}

// all is the filler that lists everything.
func (s lister) all(ctx context.Context, lines []*Line) error {
	return each(ctx, basesOf(lines), s.listWhole)
}

// last is the filler that only finds the last complete base of each timeline, without its changes.
func (s lister) last(ctx context.Context, lines []*Line) error {
	return each(ctx, lines, func(ctx context.Context, l *Line) error {
		for _, f := range slices.Backward(l.Bases) {
			if err := s.listBase(ctx, f); err != nil {
				return err
			}
			if f.complete() {
				return nil
			}
		}
		return nil
	})
}

// ends is the filler that lists the last segments of each timeline.
func (s lister) ends(ctx context.Context, lines []*Line) error {
	return each(ctx, lines, func(ctx context.Context, l *Line) error {
		defer l.separate()
		return s.back(ctx, l, Moment{}, func(ctx context.Context, f *Folder) error { return s.listEnd(ctx, l, f) })
	})
}

// toMoment is the filler of LinesAt.
func (s lister) toMoment(ctx context.Context, lines []*Line) error {
	return each(ctx, lines, func(ctx context.Context, l *Line) error {
		if l.continued {
			if err := s.ends(ctx, []*Line{l}); err != nil {
				return err
			}
			if !l.mayHave(s.moment) {
				return nil
			}
		}
		if err := s.at(ctx, l); err != nil {
			return err
		}
		if s.moment == (Moment{}) {
			return nil
		}
		return s.lister().ends(ctx, []*Line{l}) // only for the highest revision
	})
}

// mayHave reports whether a timeline whose ends were listed lasts until a time or a revision.
func (l *Line) mayHave(m Moment) bool {
	return len(l.Bases) > 0 && m != Moment{} && (len(l.clocks()) > 1 || slices.ContainsFunc(l.folders(), func(f *Folder) bool {
		return !f.precedes(m) || slices.ContainsFunc(f.Changes, func(p Piece) bool { return p.To >= m.Revision && !p.Until.Before(m.Time) })
	}))
}

// at lists the folders of a timeline that can lead to the moment.
func (s lister) at(ctx context.Context, l *Line) error {
	defer l.separate()
	if s.moment.Time.IsZero() {
		return s.back(ctx, l, s.moment, s.listWhole)
	}
	return task.UntilError(ctx, 1, l.clocks(), func(ctx context.Context, part *Line) error {
		return s.back(ctx, part, s.moment, s.listWhole)
	})
}

// baseAfter returns the first complete base of a timeline that follows the moment and the folder with a name, or nil.
func (s lister) baseAfter(ctx context.Context, l *Line, name string) (*Folder, error) {
	defer l.separate()
	for _, f := range l.Bases {
		if f.precedes(s.moment) || f.Name <= name {
			continue
		}
		if err := s.listBase(ctx, f); err != nil {
			return f, err
		}
		if f.complete() {
			return f, nil
		}
	}
	return nil, nil
}

// beginning returns a moment before all bases.
func beginning() Moment { return Moment{Time: time.Unix(-1, 0)} }

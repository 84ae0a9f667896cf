package archive

import (
	"cmp"
	"fmt"
	"slices"
	"time"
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
	if _, pruned := l.prunings[f.follows]; pruned || f.follows == "" || f.follows > f.Name { // the last one with a wrong clock
		return false
	}
	return !slices.ContainsFunc(l.Bases, func(b *Folder) bool {
		between := f.follows < b.Name && b.Name < f.Name
		return b.Name == f.follows || between
	})
}

// Gaps returns the revisions between the ends of the timeline that no snapshot leads to, except for those that prune
// has deleted. It needs a Line from Overview.
func (l *Line) Gaps() (gaps []Gap) {
	bases := slices.SortedFunc(slices.Values(l.Bases), func(a, b *Folder) int { return cmp.Compare(a.begin(), b.begin()) })
	at := l.Bases[0].Revision - 1
	for _, f := range bases {
		if begin := f.begin(); begin > at+1 {
			at = l.accounted(at, f)
			if begin > at+1 {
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
// times. It needs a Line from Overview.
func (l *Line) LostPeriods() (periods [][2]time.Time) {
	reaches := make([]int64, len(l.Bases))
	ends := make([]time.Time, len(l.Bases))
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

		from := ends[i]
		covered := false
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

func errNoLink(l *Line) error {
	return fmt.Errorf("%w: %s/%s is missing, so it is unknown which timeline is the newest one", ErrGap, l.Name, nextName)
}

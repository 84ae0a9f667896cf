package archive

import (
	"context"
	"slices"
)

// UndoPrune is RepairWith, but also brings back the objects that prune has deleted, as far as the store has their
// versions. It takes their records back, so that the next prune applies its policy to them.
func (a *Archive) UndoPrune(ctx context.Context, dry bool, p Progress) (names []string, err error) {
	names, err = (&repair{Archive: a, progress: orSilent(p), pruned: true}).run(ctx, dry)
	if err != nil || dry {
		return names, err
	}
	lines, err := a.lister().withEmptied().list(ctx, lister.last)
	for _, l := range lines {
		for _, f := range l.Bases {
			if err == nil && len(f.records.inForce()) > 0 {
				err = a.takeRecordsBack(ctx, l, f.Name)
			}
		}
	}
	return names, err
}

// takeRecordsBack makes the records of a pruned folder say what it has now.
func (a *Archive) takeRecordsBack(ctx context.Context, l *Line, name string) error {
	f := l.unlisted(name)
	f.thinned = false // so that the list shows gaps
	if err := a.listWhole(ctx, f); err != nil || !f.complete || f.snapshot == 0 {
		return err
	}
	reach, _ := f.Reach()
	end := l.holeEnd(f)
	whole := len(f.Gaps()) == 0 && reach >= end
	if i := slices.IndexFunc(l.Bases, func(next *Folder) bool { return next.Revision == end }); i >= 0 && reach < end {
		next, err := a.ReadBase(ctx, l.Bases[i])
		if err != nil && !isDamage(err) {
			return err
		}
		paused := err == nil && next.Compacted <= reach+1 // no revision is missing, as after a pause of the archivers
		whole = len(f.Gaps()) == 0 && paused && (len(f.Changes) > 0 || next.Alone || !l.prunings[name].thinned)
	}
	switch {
	case whole:
		return a.note(ctx, f, broughtBack, 0)
	case l.deleted(f):
		return a.note(ctx, f, prunedChanges, end)
	}
	return nil
}

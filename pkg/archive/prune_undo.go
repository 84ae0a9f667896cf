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

// StillPruned returns how many bases are recorded as pruned, and lack their snapshot or changes. Call it after
// UndoPrune. It leaves out the folders of the pending objects, which a dry run has found.
func (a *Archive) StillPruned(ctx context.Context, pending []string) (int, error) {
	lines, err := a.lister().withEmptied().list(ctx, lister.last)
	if err != nil {
		return 0, err
	}
	returning := map[string]bool{}
	for _, name := range pending {
		returning[folderOf(name)] = true
	}
	count := 0
	for _, l := range lines {
		for _, f := range where(l.recorded(), func(f *Folder) bool { return !returning[f.path("")] }) {
			whole := false
			if l.folder(f.Name) != nil {
				if whole, err = a.listPruned(ctx, l, f); err != nil {
					return 0, err
				}
			}
			abandonedUpload := !f.complete && f.snapshot > 0 && len(f.Changes) == 0
			if !whole && !abandonedUpload {
				count++
			}
		}
	}
	return count, nil
}

// takeRecordsBack makes the records of a pruned folder say what it has now.
func (a *Archive) takeRecordsBack(ctx context.Context, l *Line, name string) error {
	f := l.unlisted(name)
	whole, err := a.listPruned(ctx, l, f)
	switch {
	case err != nil || !f.complete || f.snapshot == 0:
		return err
	case whole:
		return a.note(ctx, f, broughtBack, 0)
	case l.deleted(f):
		return a.note(ctx, f, prunedChanges, l.holeEnd(f))
	}
	return nil
}

// listPruned lists a folder that has records of prune, and reports whether it has its snapshot and all changes.
func (a *Archive) listPruned(ctx context.Context, l *Line, f *Folder) (whole bool, err error) {
	f.thinned = false // so that the list shows gaps
	if err := a.listWhole(ctx, f); err != nil || !f.complete || f.snapshot == 0 || len(f.Gaps()) > 0 {
		return false, err
	}
	reach, _ := f.Reach()
	end := l.holeEnd(f)
	i := slices.IndexFunc(l.Bases, func(next *Folder) bool { return next.Revision == end })
	if i < 0 || reach >= end {
		return reach >= end, nil
	}
	next, err := a.ReadBase(ctx, l.Bases[i])
	if err != nil && !isDamage(err) {
		return false, err
	}
	paused := err == nil && next.Compacted <= reach+1 // no revision is missing, as after a pause of the archivers
	return paused && (len(f.Changes) > 0 || next.Alone || !l.prunings[f.Name].thinned), nil
}

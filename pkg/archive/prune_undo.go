package archive

import (
	"context"
	"slices"
)

// UndoPrune is Repair, but also brings back the objects that prune has deleted, as far as the store has their
// versions. It takes their records back, so that the next prune applies its policy to them.
func (a *Archive) UndoPrune(ctx context.Context, dry bool, p Progress) (names []string, err error) {
	r := &repair{Archive: a, progress: orSilent(p), pruned: true}
	names, err = r.run(ctx, dry)
	if err != nil {
		return names, err
	}
	if dry {
		return names, nil
	}

	lines, err := a.lister().withEmptied().list(ctx, lister.last)
	if err != nil {
		return names, err
	}

	for _, l := range lines {
		for _, f := range l.Bases {
			if len(f.records.inForce()) == 0 {
				continue
			}
			if err := a.takeRecordsBack(ctx, l, f.Name); err != nil {
				return names, err
			}
		}
	}
	return names, nil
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
			abandonedUpload := !f.complete() && f.snapshot > 0 && len(f.Changes) == 0
			if !whole && !abandonedUpload {
				count++
			}
		}
	}
	return count, nil
}

// takeRecordsBack records that a pruned folder is complete again, or that it has at least its snapshot again.
func (a *Archive) takeRecordsBack(ctx context.Context, l *Line, name string) error {
	f := l.unlisted(name)
	whole, err := a.listPruned(ctx, l, f)
	if err != nil {
		return err
	}

	switch {
	case !f.complete() || f.snapshot == 0:
		return nil
	case whole:
		return a.putRecords(ctx, f, broughtBack, 0)
	case l.deleted(f):
		return a.putRecords(ctx, f, prunedChanges, l.holeEnd(f))
	}
	return nil
}

// listPruned lists a folder that has records of prune, and reports whether it has its snapshot and all changes.
func (a *Archive) listPruned(ctx context.Context, l *Line, f *Folder) (whole bool, err error) {
	f.thinned = false // so that the list shows gaps
	if err := a.listWhole(ctx, f); err != nil {
		return false, err
	}
	if !f.complete() || f.snapshot == 0 || len(f.Gaps()) > 0 {
		return false, nil
	}

	reach, _ := f.Reach()
	end := l.holeEnd(f)
	if reach >= end {
		return true, nil
	}

	// The changes end before the hole does. The base after the hole shows whether there ever were more.
	i := slices.IndexFunc(l.Bases, func(next *Folder) bool { return next.Revision == end })
	if i < 0 {
		return false, nil
	}

	next, err := a.ReadBase(ctx, l.Bases[i])
	if err != nil && !isDamage(err) {
		return false, err
	}
	paused := err == nil && next.Compacted <= reach+1 // no revision is missing, as after a pause of the archivers
	lacksAllChanges := len(f.Changes) == 0 && !next.Alone && l.prunings[f.Name].thinned
	return paused && !lacksAllChanges, nil
}

package archive

import (
	"context"
	"slices"
)

// Overview returns the same as Lines, but only with snapshots and changes that were not damaged in the store, so that
// every moment between the ends and outside the gaps can be restored. damaged has an error for each object that was
// left out.
//
// It reads a small archive completely. Of a large one, it reads all descriptions of snapshots, and the objects that were
// written again, as far as the times in the store show: archivers store a snapshot before its description, and changes
// in order. It also reads the last changes after each snapshot. If some changes are damaged, it reads all others after
// that snapshot, too. Without the key, it checks everything except the seals.
//
// Its time hardly grows with the archive. It lists all segments of the newest days. Of
// older days it only lists the last ones, which show whether the day leads to the next: see [Folder.Partial].
func (a *Archive) Overview(ctx context.Context) (lines []*Line, damaged []error, err error) {
	return a.lister().survey(ctx, lister.recent)
}

// Overview lists whole folders until it has this many segments, which is almost two days, or this many folders.
const (
	manySegments = 15_000 // of older days, only the ends are listed
	manyFolders  = 32
)

// recent is the filler that lists the newest folders, and the ends of the others.
func (s lister) recent(ctx context.Context, lines []*Line) error {
	segments := 0
	folders := slices.DeleteFunc(basesOf(lines), func(f *Folder) bool { return f.thinned })
	for _, f := range slices.Backward(folders[max(0, len(folders)-manyFolders):]) {
		if err := s.listWhole(ctx, f); err != nil {
			return err
		}
		segments += f.segments
		if segments >= manySegments || s.old {
			break
		}
	}

	err := each(ctx, basesOf(lines), func(ctx context.Context, f *Folder) error { return s.listEnd(ctx, lineOf(lines, f), f) })
	estimateSizes(basesOf(lines))
	return err
}

// estimateSizes adds to partial folders as many bytes per second as the segments of the others have.
func estimateSizes(folders []*Folder) {
	var bytes, seconds float64
	for _, f := range folders {
		if _, until := f.Reach(); !f.Partial() && len(f.Changes) > 0 {
			bytes += float64(f.Size - f.snapshot)
			seconds += until.Sub(f.Taken).Seconds()
		}
	}
	for _, f := range folders {
		if f.Partial() && len(f.Changes) > 0 && seconds > 0 {
			f.Size += int64(bytes / seconds * max(0, f.Changes[0].Until.Sub(f.Taken).Seconds()))
		}
	}
}

package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Overview reads all objects of an archive that has at most this many segments and bytes.
const (
	fewSegments = 1000
	fewBytes    = 16 << 20 // also the size above which a restore keeps its snapshot in a file, and not in memory
)

// isSmall reports whether this many segments, and objects of size bytes, are read completely.
func (a *Archive) isSmall(segments int, size int64) bool {
	return segments <= fewSegments && size <= fewBytes && !a.large
}

// If more objects than these were written again, the archive was copied or repaired. Overview then reads a
// sample of the segments of each folder, and no snapshots of partial folders.
const (
	fewRewritten = 3
	sampleSize   = 64
)

// sampleOf returns at most about sampleSize values from all parts of a list, including the last one.
func sampleOf[T any](all []T) (some []T) {
	for i := len(all) - 1; i >= 0; i -= (len(all) + sampleSize - 1) / sampleSize {
		some = append(some, all[i])
	}
	return some
}

func (s lister) survey(ctx context.Context, fill filler) (lines []*Line, damaged []error, err error) {
	s.damaged = nil
	if lines, err = s.lines(ctx, fill); err != nil {
		return nil, nil, err
	}

	for _, l := range lines {
		for _, f := range l.missingSnapshots() {
			damaged = append(damaged, errKept(f))
		}
	}

	found, err := s.examineListed(ctx, lines)
	if err != nil {
		return nil, nil, err
	}
	damaged = append(found, damaged...)

	if lines = intact(lines); len(lines) == 0 {
		return nil, damaged, fmt.Errorf("no snapshot in %s is intact: %w", s.Bucket.URL(), damaged[0])
	}
	return lines, damaged, nil
}

// surveyAt is Overview for the folders that a moment needs. If a snapshot is damaged, it needs the ones before it.
func (a *Archive) surveyAt(ctx context.Context, m Moment) ([]*Line, error) {
	lines, err := a.LinesAt(ctx, m)
	for known := -1; err == nil && len(a.damaged) > known; {
		known = len(a.damaged)
		lines = slices.DeleteFunc(lines, func(l *Line) bool { return len(l.Bases) == 0 })
		for i, l := range lines {
			if err == nil && (m != Moment{} || i+1 == len(lines)) {
				err = a.listerAt(m).at(ctx, l)
			}
		}
		if err == nil {
			_, err = a.examineListed(ctx, lines)
		}
	}

	if lines = intact(lines); err == nil && len(lines) == 0 {
		err = ErrEmpty
	}
	return lines, err
}

// examineListed examines the folders that were listed since the last call. If it finds damage in a partial folder, it
// lists all changes: the others may still lead somewhere.
func (a *Archive) examineListed(ctx context.Context, lines []*Line) ([]error, error) {
	fresh := slices.DeleteFunc(foldersOf(lines), func(f *Folder) bool { return f.examined || f.listed == onlyName })
	damaged, err := a.examineAll(ctx, lines, fresh)
	if err != nil {
		return nil, err
	}

	for _, l := range lines {
		l.separate()
	}

	broken := where(fresh, func(f *Folder) bool {
		hasDamage := !f.complete() || len(f.lost) > 0
		return hasDamage && f.Partial()
	})
	if err := task.UntilError(ctx, daysAtOnce, broken, a.listWhole); err != nil {
		return damaged, err
	}
	if len(broken) == 0 {
		return damaged, nil
	}
	more, err := a.examineAll(ctx, lines, broken)
	return append(damaged, more...), err
}

// intact returns the timelines that have an intact base, after they were examined.
func intact(lines []*Line) []*Line {
	for _, l := range lines {
		l.bridge()
	}
	return slices.DeleteFunc(lines, func(l *Line) bool { return len(l.Bases) == 0 })
}

// examineAll examines folders of the timelines, adds to a.damaged, and returns why objects are damaged.
func (a *Archive) examineAll(ctx context.Context, lines []*Line, folders []*Folder) (damaged []error, err error) {
	reader, err := a.examiner(ctx, lines)
	if err != nil {
		return nil, err
	}

	var segments, rewritten int
	var size int64
	for _, f := range folders {
		segments += len(f.Changes)
		size += f.Size
		if f.rewritten() {
			rewritten++
		}
	}

	small := a.isSmall(segments, size)
	names := map[string]bool{}
	maps.Copy(names, a.damaged)
	var mu sync.Mutex
	err = each(ctx, folders, func(ctx context.Context, f *Folder) error {
		rewrittenCounts := f.rewritten() && (!f.Partial() || rewritten <= fewRewritten)
		found, err := reader.examine(ctx, f, small, small || rewrittenCounts)

		mu.Lock()
		defer mu.Unlock()
		for name, why := range found {
			if errors.Is(why, ErrKey) { // another key would not help
				why = fmt.Errorf("%w: its seal is wrong", ErrForged)
			}
			names[f.path(name)] = true
			if name == baseName { // the snapshot is of no use without it
				names[f.path(snapshotName)] = true
			}
			damaged = append(damaged, withName(f.path(name), why))
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	a.damaged = names
	slices.SortFunc(damaged, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return damaged, nil
}

// isDamage reports whether an object is missing or not authentic, provided that the key is the right one.
func isDamage(err error) bool {
	var format *formatError
	unsealed := errors.As(err, &format) && !format.sealed
	return isMissingOrForged(err) || errors.Is(err, ErrKey) || unsealed
}

// rewritten reports whether the snapshot was stored after its description, and so not by its archiver.
func (f *Folder) rewritten() bool { return f.snapshotWritten.After(f.baseWritten) }

// readComplete is ReadBase, but returns ErrForged if the snapshot has another size than in its description.
func (a *Archive) readComplete(ctx context.Context, f *Folder) (Base, error) {
	b, err := a.ReadBase(ctx, f)
	if err == nil && f.snapshot != b.Snapshot.Size {
		err = fmt.Errorf("%w: %s has %d bytes, and not %d", ErrForged, f.path(snapshotName), f.snapshot, b.Snapshot.Size)
	}
	return b, err
}

// blamed returns which object is damaged if readComplete has returned b and an error.
func blamed(b Base) string {
	if b.Name == "" {
		return baseName
	}
	return snapshotName
}

// Unread returns how many snapshots and segments of the timeline Overview has not read. It only knows that they exist,
// and that the times in the store do not show a change.
func (l *Line) Unread() (n int) {
	for _, f := range slices.Concat(l.Bases, l.Unfinished) {
		n += f.unread
	}
	return n
}

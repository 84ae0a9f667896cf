package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Survey reads all objects of an archive that has at most this many segments and bytes.
const (
	fewSegments = 1000
	fewBytes    = 16 << 20
)

// If more objects than these were written again, somebody has copied or repaired the archive. Survey then reads a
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

// Survey returns the same as Lines, but only with snapshots and changes that were not damaged in the store, so that
// every moment between the ends and outside the gaps can be restored. damaged has an error for each object that was
// left out.
//
// It reads a small archive completely. Of a large one, it reads all descriptions of snapshots, and the objects that were
// written again, as far as the times in the store show: archivers store a snapshot before its description, and changes
// in order. It also reads the last changes after each snapshot. If some changes are damaged, it reads all others after
// that snapshot, too. Without the key, it checks everything except the seals.
func (a *Archive) Survey(ctx context.Context) (lines []*Line, damaged []error, err error) {
	return a.survey(ctx, a.listAll)
}

// Overview is Survey in a time that hardly grows with the archive. It lists all segments of the newest days. Of
// older days it only lists the last ones, which show whether the day leads to the next: see [Folder.Partial].
func (a *Archive) Overview(ctx context.Context) (lines []*Line, damaged []error, err error) {
	return a.survey(ctx, a.listRecent)
}

func (a *Archive) survey(ctx context.Context, fill filler) (lines []*Line, damaged []error, err error) {
	a.damaged = nil
	if lines, err = a.lines(ctx, fill); err != nil {
		return nil, nil, err
	}
	for _, l := range lines {
		for _, f := range l.missingSnapshots() {
			damaged = append(damaged, errKept(f))
		}
	}
	found, err := a.examineListed(ctx, lines)
	if err != nil {
		return nil, nil, err
	}
	damaged = append(found, damaged...)
	if lines = intact(lines); len(lines) == 0 {
		return nil, damaged, fmt.Errorf("no snapshot in %s is intact: %w", a.Bucket.URL(), damaged[0])
	}
	return lines, damaged, nil
}

// surveyAt is Survey for the folders that a moment needs. If a snapshot is damaged, it needs the ones before it.
func (a *Archive) surveyAt(ctx context.Context, m Moment) ([]*Line, error) {
	lines, err := a.LinesAt(ctx, m)
	for known := -1; err == nil && len(a.damaged) > known; {
		known = len(a.damaged)
		lines = slices.DeleteFunc(lines, func(l *Line) bool { return len(l.Bases) == 0 })
		for i, l := range lines {
			if err == nil && (m != Moment{} || i+1 == len(lines)) {
				err = a.listAt(ctx, l, m)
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
	broken := slices.DeleteFunc(fresh, func(f *Folder) bool { return f.complete && len(f.lost) == 0 || !f.Partial() })
	if err := eachLimited(ctx, daysAtOnce, broken, a.listWhole); err != nil || len(broken) == 0 {
		return damaged, err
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

func foldersOf(lines []*Line) (all []*Folder) {
	for _, l := range lines {
		all = append(append(all, l.Bases...), l.Unfinished...)
	}
	return all
}

// examineAll examines folders of the timelines, adds to a.damaged, and returns why objects are damaged.
func (a *Archive) examineAll(ctx context.Context, lines []*Line, folders []*Folder) (damaged []error, err error) {
	reader, err := a.digestReader(ctx, lines)
	if err != nil {
		return nil, err
	}
	segments, size, rewritten := 0, int64(0), 0
	for _, f := range folders {
		segments, size = segments+len(f.Changes), size+f.Size
		if f.rewritten() {
			rewritten++
		}
	}
	small := segments <= fewSegments && size <= fewBytes && !a.large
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

// digestReader returns an archive that checks the seals if the key is the right one, and otherwise only digests.
func (a *Archive) digestReader(ctx context.Context, lines []*Line) (*Archive, error) {
	reader := *a
	sealed, err := a.checksSeals(ctx, basesOf(lines))
	reader.Key.ignoresSeals = !sealed
	return &reader, err
}

// NeedsKey reports whether the archive is encrypted, and has no key or the wrong one. It is false if that cannot be
// determined: reading the archive then returns the reason.
func (a *Archive) NeedsKey(ctx context.Context) bool {
	lines, err := a.list(ctx, a.listLast)
	if err != nil {
		return false
	}
	sealed, err := a.checksSeals(ctx, basesOf(lines))
	return err == nil && !sealed
}

// checksSeals reports whether the key is the one of the archive, so that a wrong seal means damage. An archive without
// encryption needs no key: some of its descriptions have the seal of the zero Key.
func (a *Archive) checksSeals(ctx context.Context, bases []*Folder) (bool, error) {
	if a.Key.Encrypts() {
		return !a.Key.notRecipient, nil
	}
	_, err := a.readNext(ctx, nil)
	keyed := false
	for i := 0; ; i++ {
		if err == nil || !isDamage(err) {
			return err == nil, err
		}
		if keyed = keyed || errors.Is(err, ErrKey); i == min(len(bases), 2) {
			return !keyed, nil
		}
		_, err = a.ReadBase(ctx, bases[i*(len(bases)-1)]) // the first one, and then the last one
	}
}

// isDamage reports whether an object is missing or not authentic, provided that the key is the right one.
func isDamage(err error) bool {
	var format *formatError
	unsealed := errors.As(err, &format) && !format.sealed
	return isMissingOrForged(err) || errors.Is(err, ErrKey) || unsealed
}

// examine removes damaged changes from a folder, and sets complete to false if its snapshot is damaged. It returns
// why, by object. With all, it reads all segments, and with snapshot the snapshot.
func (a *Archive) examine(ctx context.Context, f *Folder, all, snapshot bool) (damaged map[string]error, err error) {
	damaged, f.examined = map[string]error{}, true
	if f.complete {
		b, err := a.readComplete(ctx, f)
		if err == nil && !a.Key.ignoresSeals {
			f.described = &b
		}
		if err == nil {
			err = a.failed[f.path(snapshotName)]
		}
		if err == nil && snapshot {
			err = a.checkDigest(ctx, f, b, io.Discard)
			f.snapshotIntact = err == nil
		} else if err == nil {
			f.unread++
		}
		if f.compacted, f.follows = b.Compacted, b.Follows; isDamage(err) {
			f.complete, damaged[snapshotName] = false, err
		} else if err != nil {
			return nil, err
		}
	}
	all = all || slices.ContainsFunc(f.Changes, func(p Piece) bool { return a.failed[f.path(p.Name)] != nil })
	selected := slices.Repeat([]bool{all}, len(f.Changes))
	for _, i := range f.suspects() {
		selected[i] = true
	}
	bad, err := a.unreadable(ctx, f, selected)
	if err == nil && slices.Contains(selected, false) && slices.ContainsFunc(bad, func(err error) bool { return err != nil }) {
		selected = slices.Repeat([]bool{true}, len(selected))
		bad, err = a.unreadable(ctx, f, selected)
	}
	if err != nil {
		return nil, err
	}
	for i, p := range f.Changes {
		if !selected[i] {
			f.unread++
		}
		if bad[i] != nil {
			damaged[p.Name] = bad[i]
		}
	}
	f.dropDamaged(bad)
	return damaged, nil
}

// dropDamaged moves the changes for which unreadable has returned an error to lost.
func (f *Folder) dropDamaged(bad []error) {
	var intact []Piece
	for i, p := range f.Changes {
		if bad[i] != nil {
			f.lost = append(f.lost, p)
		} else {
			intact = append(intact, p)
		}
	}
	f.Changes = intact
}

// suspects returns the indexes of the last segment, and of a sample of those that were stored after the next one.
func (f *Folder) suspects() (indexes []int) {
	for i, p := range f.Changes {
		if i+1 == len(f.Changes) || !f.Partial() && !p.written.Before(f.Changes[i+1].written) {
			indexes = append(indexes, i)
		}
	}
	return sampleOf(indexes)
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

// unreadable reads the selected changes of a folder, and returns for each why it is damaged, or nil.
func (a *Archive) unreadable(ctx context.Context, f *Folder, selected []bool) ([]error, error) {
	bad, like := make([]error, len(f.Changes)), make([]string, len(f.Changes))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for i, p := range f.Changes {
		if !selected[i] {
			continue
		}
		group.Go(func() error {
			c, err := a.fetchChanges(ctx, f, p.Name)
			if isDamage(err) {
				bad[i], err = err, nil
			} else if err == nil {
				like[i] = c.Like
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	// A segment cannot be decompressed without its sample. That only matters if other segments replace the sample:
	// otherwise there is a gap before it anyway.
	intact, reach := map[string]bool{"": true}, f.Revision
	for i, p := range f.Changes {
		if bad[i] == nil && !intact[like[i]] && p.From <= reach && !f.Partial() {
			bad[i] = fmt.Errorf("%w: it needs %s, which is missing or damaged", ErrForged, like[i])
		}
		if intact[p.Name] = bad[i] == nil; bad[i] == nil && p.From <= reach {
			reach = max(reach, p.To)
		}
	}
	return bad, nil
}

// bridge adds the changes that follow a missing or damaged snapshot to the base before it, if the changes of that base
// lead to the snapshot. They continue the same history, which their chain values prove when they are read.
func (l *Line) bridge() {
	if l.bridged {
		return
	}
	l.bridged = true
	for _, broken := range l.Unfinished {
		for _, f := range slices.Backward(l.Bases) {
			reach, until := f.Reach()
			if f.Revision > broken.Revision || reach < broken.Revision {
				continue
			}
			for _, p := range broken.Changes {
				if p.To > reach || p.To == reach && p.Until.After(until) {
					p.folder = broken
					f.Changes = append(f.Changes, p)
				}
			}
			slices.SortStableFunc(f.Changes, func(a, b Piece) int { return strings.Compare(a.Name, b.Name) })
			f.lost = append(f.lost, broken.lost...)
			break
		}
	}
}

// Unread returns how many snapshots and segments of the timeline Survey has not read. It only knows that they exist,
// and that the times in the store do not show a change.
func (l *Line) Unread() (n int) {
	for _, f := range slices.Concat(l.Bases, l.Unfinished) {
		n += f.unread
	}
	return n
}

package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// Survey reads all objects of an archive that has at most this many segments and bytes.
const (
	fewSegments = 1000
	fewBytes    = 16 << 20
)

// Survey returns the same as Lines, but only with snapshots and changes that were not damaged in the store, so that
// every moment between the ends and outside the gaps can be restored. damaged has an error for each object that was
// left out.
//
// It reads a small archive completely. Of a large one, it reads all descriptions of snapshots, and the objects that were
// written again, as far as the times in the store show: archivers store a snapshot before its description, and changes
// in order. It also reads the last changes after each snapshot. If some changes are damaged, it reads all others after
// that snapshot, too. Without the key, it checks everything except the seals.
func (a *Archive) Survey(ctx context.Context) (lines []*Line, damaged []error, err error) {
	a.damaged = nil
	if lines, err = a.Lines(ctx); err != nil {
		return nil, nil, err
	}
	if damaged, err = a.examineAll(ctx, lines); err != nil {
		return nil, nil, err
	}
	for _, l := range lines {
		l.separate()
		l.bridge()
	}
	if lines = slices.DeleteFunc(lines, func(l *Line) bool { return len(l.Bases) == 0 }); len(lines) == 0 {
		return nil, damaged, fmt.Errorf("no snapshot in %s is intact: %w", a.Bucket.URL(), damaged[0])
	}
	return lines, damaged, nil
}

// examineAll examines all folders, sets a.damaged, and returns why objects are damaged.
func (a *Archive) examineAll(ctx context.Context, lines []*Line) (damaged []error, err error) {
	reader := *a
	sealed, err := a.checksSeals(ctx, basesOf(lines))
	if err != nil {
		return nil, err
	}
	reader.Key.ignoresSeals = !sealed
	var folders []*Folder
	for _, l := range lines {
		folders = slices.Concat(folders, l.Bases, l.Unfinished)
	}
	segments, size := 0, int64(0)
	for _, f := range folders {
		segments, size = segments+len(f.Changes), size+f.Size
	}
	names := map[string]bool{}
	var mu sync.Mutex
	group, examining := errgroup.WithContext(ctx)
	group.SetLimit(listings)
	for _, f := range folders {
		group.Go(func() error {
			found, err := reader.examine(examining, f, segments <= fewSegments && size <= fewBytes && !a.large)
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
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	a.damaged = names
	slices.SortFunc(damaged, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return damaged, nil
}

// NeedsKey reports whether the archive is encrypted, and has no key or the wrong one. It is false if that cannot be
// determined: reading the archive then returns the reason.
func (a *Archive) NeedsKey(ctx context.Context) bool {
	lines, err := a.list(ctx)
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
	return isMissingOrForged(err) || errors.Is(err, ErrKey) || errors.As(err, &format) && !format.sealed
}

// examine removes damaged changes from a folder, and sets complete to false if its snapshot is damaged. It returns
// why, by object. With all, it reads all objects.
func (a *Archive) examine(ctx context.Context, f *Folder, all bool) (damaged map[string]error, err error) {
	damaged = map[string]error{}
	if f.complete {
		b, err := a.readComplete(ctx, f)
		if err == nil && (all || f.rewritten()) {
			err = a.checkDigest(ctx, f, b)
		} else if err == nil {
			f.unread++
		}
		if f.compacted = b.Compacted; isDamage(err) {
			f.complete, damaged[snapshotName] = false, err
		} else if err != nil {
			return nil, err
		}
	}
	selected := make([]bool, len(f.Changes))
	for i := range f.Changes {
		selected[i] = all || i+1 == len(f.Changes) || !f.Changes[i].written.Before(f.Changes[i+1].written)
	}
	bad, err := a.unreadable(ctx, f, selected)
	if err == nil && slices.Contains(selected, false) && slices.ContainsFunc(bad, func(err error) bool { return err != nil }) {
		selected = slices.Repeat([]bool{true}, len(selected))
		bad, err = a.unreadable(ctx, f, selected)
	}
	if err != nil {
		return nil, err
	}
	var intact []Piece
	for i, p := range f.Changes {
		if !selected[i] {
			f.unread++
		}
		if bad[i] != nil {
			damaged[p.Name], f.lost = bad[i], append(f.lost, p)
		} else {
			intact = append(intact, p)
		}
	}
	f.Changes = intact
	return damaged, nil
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
	group.SetLimit(listings)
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
		if bad[i] == nil && !intact[like[i]] && p.From <= reach {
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

// LostPeriods returns the beginning and the end of each period that was archived, but whose changes are missing or
// damaged. No time between them can be restored. A later snapshot may still contain the revisions, but not their
// times. It needs a Line from Survey.
func (l *Line) LostPeriods() (periods [][2]time.Time) {
	for _, f := range l.Bases {
		reach, from := f.Reach()
		var to time.Time
		for _, p := range slices.Concat(f.Changes, f.lost) {
			if p.To > reach {
				to = later(to, p.Until)
			}
		}
		if to.IsZero() || slices.ContainsFunc(l.Bases, func(other *Folder) bool {
			_, until := other.Reach()
			return other != f && !other.Taken.After(from) && until.After(from)
		}) {
			continue
		}
		if i := slices.IndexFunc(l.Bases, func(next *Folder) bool { return next.Taken.After(from) }); i >= 0 {
			to = l.Bases[i].Taken
		}
		periods = append(periods, [2]time.Time{from, to})
	}
	return slices.Compact(periods)
}

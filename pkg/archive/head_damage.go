package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// ExaminedHead is [Archive.Head] for an archiver. It reads as much of the last folder as [Archive.Overview] does, and
// treats damaged objects like deleted ones: the end is the last state before them, and has Damaged set.
func (a *Archive) ExaminedHead(ctx context.Context) (*Head, error) {
	reader := *a
	reader.damaged = map[string]bool{}
	for {
		folder, h, err := reader.lastFolder(ctx)
		if folder == nil {
			return h, err
		}

		h, err = reader.examinedEnd(ctx, folder)
		if !isUnreadable(err) && !reader.hasWrongSeal(ctx, err) {
			if h != nil {
				h.Damaged = h.Damaged || len(reader.damaged) > 0
			}
			return h, err
		}

		reader.damaged[folder.path(snapshotName)] = true // it is of no use without its description
		if earlier, err := reader.hasBase(ctx, folder.Line); err != nil {
			return nil, err
		} else if !earlier {
			return reader.endWithoutBase(ctx, folder)
		}
	}
}

// isUnreadable reports whether an object is damaged, whichever key is the right one.
func isUnreadable(err error) bool { return errors.Is(err, ErrForged) && !errors.Is(err, ErrSeal) }

// hasWrongSeal reports whether err is about an object that the key does not fit, although it fits the first link of the archive.
func (a *Archive) hasWrongSeal(ctx context.Context, err error) bool {
	if !errors.Is(err, ErrSeal) && !errors.Is(err, ErrKey) {
		return false
	}
	_, err = a.readNext(ctx, nil)
	return err == nil
}

// hasBase reports whether a timeline has a base that is not known to be damaged.
func (a *Archive) hasBase(ctx context.Context, line string) (bool, error) {
	lines, err := a.lister().newestLines(ctx)
	if errors.Is(err, ErrEmpty) {
		return false, nil
	}
	return slices.ContainsFunc(lines, func(l *Line) bool { return l.Name == line && len(l.Bases) > 0 }), err
}

// endWithoutBase returns the end of a timeline without any readable description. f is the last folder that was tried. The
// link to the timeline has a copy of its first description, which still shows the key and the cluster of the archive.
func (a *Archive) endWithoutBase(ctx context.Context, f *Folder) (*Head, error) {
	first, err := a.lastLinked(ctx, nil)
	if err != nil && !isUnreadable(err) {
		return nil, err
	}
	if first == nil || first.Line != f.Line || first.Name != f.Name {
		reach, _ := f.Reach()
		return &Head{Line: f.Line, At: Link{Revision: reach}, Gone: true}, nil
	}

	f.described = first
	h, err := a.examinedEnd(ctx, f)
	if h != nil {
		h.Damaged = true
	}
	return h, err
}

// examinedEnd returns the end of the intact objects in a folder.
func (a *Archive) examinedEnd(ctx context.Context, f *Folder) (*Head, error) {
	if err := a.listWhole(ctx, f); err != nil {
		return nil, err
	}
	base, err := a.ReadBase(ctx, f) // from here on, the key is known to be the right one
	if err != nil {
		return nil, err
	}
	f.described = &base

	listed := f.Changes
	small := a.isSmall(len(listed), f.Size)
	hasEmpty := slices.ContainsFunc(listed, func(p Piece) bool { return p.Size == 0 })
	damaged, err := examiner{a}.examine(ctx, f, small || hasEmpty, false)
	if err != nil {
		return nil, err
	}

	h, err := a.endOf(ctx, f)
	if isDamage(err) { // in a segment that was not examined
		f.Changes = listed
		if damaged, err = (examiner{a}).examine(ctx, f, true, false); err == nil {
			h, err = a.endOf(ctx, f)
		}
	}
	if err != nil {
		return nil, err
	}
	h.Damaged = len(damaged) > 0
	if small && !h.Damaged { // after another error, such as for an object in cold storage, the damage is unknown
		h.Damaged = isDamage(a.checkDigest(ctx, f, base, io.Discard))
	}

	h.Intact = &Intact{}
	for _, p := range listed {
		h.Newest = p.Name // also a damaged segment, or it would seem to be new
		if damaged[p.Name] == nil {
			h.Intact.Add(p.Name, p.Size)
		}
	}
	return h, nil
}

// Intact contains the sizes of those objects in a folder that need not be read again. Several goroutines may use it.
type Intact struct{ sizes sync.Map }

// Add notes that the object with this name in the folder is intact if it has size bytes.
func (i *Intact) Add(name string, size int64) { i.sizes.Store(name, size) }

func (i *Intact) has(name string, size int64) bool {
	known, _ := i.sizes.Load(name)
	return known == size
}

// FolderCheck describes the objects after a base.
type FolderCheck struct {
	Reach    int64 // last revision to which the listed segments lead without a gap
	Segments int   // their number
	Damaged  bool  // an object exists, but has lost some of its content
}

// CheckFolder lists all objects in the folder of h. It reads those whose size is not the one in h.Intact, because a list can be
// wrong, and adds them to it if they are intact.
func (a *Archive) CheckFolder(ctx context.Context, h *Head) (s FolderCheck, err error) {
	f, ok := parseFolder(h.Line, h.Folder)
	if !ok {
		return s, fmt.Errorf("%s is not the folder of a snapshot", h.Folder)
	}
	if err := a.listFolder(ctx, f, ""); err != nil {
		return s, err
	}
	s.Reach, _ = f.Reach()
	s.Segments = f.segments

	for _, p := range append(f.Changes, Piece{Name: baseName, Size: f.description}, Piece{Name: snapshotName, Size: f.snapshot}) {
		if h.Intact.has(p.Name, p.Size) {
			continue
		}
		switch err := a.checkObject(ctx, f, p.Name); {
		case err == nil:
			h.Intact.Add(p.Name, p.Size)
		case isDamage(err) && !errors.Is(err, bucket.ErrNotFound):
			s.Damaged = true
			return s, nil
		}
	}
	return s, nil
}

// checkObject returns an error unless an object of a listed folder is intact. It only reads a snapshot that is listed with
// another size than in its description.
func (a *Archive) checkObject(ctx context.Context, f *Folder, name string) error {
	if name != baseName && name != snapshotName {
		_, err := a.fetchChanges(ctx, f, name)
		return err
	}

	base, err := a.ReadBase(ctx, f)
	if err != nil {
		return err
	}
	f.described = &base
	if name == baseName || f.snapshot == base.Snapshot.Size {
		return nil
	}
	return a.checkDigest(ctx, f, base, io.Discard)
}

package archive

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// CheckNewest returns an error if the result of Overview shows that the newest archived state cannot be restored.
func (a *Archive) CheckNewest(lines []*Line) error {
	open := where(lines, func(l *Line) bool { return !l.continued || a.Line != "" })
	switch {
	case len(open) == 0:
		return fmt.Errorf("the timeline after %s has no intact snapshot", lines[len(lines)-1].Name)
	case len(open) > 1:
		return fmt.Errorf("both %s and %s seem to be the newest timeline", open[0].Name, open[1].Name)
	}

	_, _, _, reach := open[0].Ends()
	highest := reach
	for _, f := range open[0].folders() {
		if f.status == baseDamaged {
			highest = max(highest, f.Revision)
		}
		for _, p := range slices.Concat(f.Changes, f.lost) {
			highest = max(highest, p.To)
		}
	}
	if highest > reach {
		return fmt.Errorf("objects after revision %d are missing or damaged, although the archive ends at revision %d", reach, highest)
	}
	return nil
}

// FolderState describes the objects after a base, as the store lists them.
type FolderState struct {
	Reach    int64    // last revision to which the segments lead without a gap
	Segments int      // their number
	Empty    []string // paths of the objects that are listed without content. The base and its snapshot also count if they are not listed
}

// StateOf lists all objects in the folder of h.
func (a *Archive) StateOf(ctx context.Context, h *Head) (s FolderState, err error) {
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
		if p.Size == 0 {
			s.Empty = append(s.Empty, f.path(p.Name))
		}
	}
	return s, nil
}

// lossFolder contains an empty object for each time at which an archiver has missed stored objects.
const lossFolder = "losses/"

// NoteLoss records that an archiver has missed stored objects at a time.
func (a *Archive) NoteLoss(ctx context.Context, at time.Time) error {
	return putEmpty(ctx, a.Bucket, lossFolder+at.UTC().Format(timeFormat))
}

// LastLoss returns the last time that NoteLoss has recorded, or zero.
func (a *Archive) LastLoss(ctx context.Context) (time.Time, error) {
	return a.lastTimeIn(ctx, lossFolder, "")
}

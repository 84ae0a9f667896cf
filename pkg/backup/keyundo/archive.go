package keyundo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
)

// window is the part of a history that the user has chosen: the deletions after a state, up to a revision. The zero value
// is the whole history.
type window struct {
	from  Point
	until int64
}

func (w window) has(d Deletion) bool {
	return d.Before.Line == w.from.Line && w.from.Revision <= d.Before.Revision && d.Before.Revision < w.until
}

// passed reports whether a search that has reached a state has found all deletions in the window.
func (w window) passed(at Point) bool {
	return w.until > 0 && at != Point{} && (at.Line != w.from.Line || at.Revision >= w.until)
}

// archiveSearch is a search in an archive.
type archiveSearch struct {
	*search
	window     window
	archive    *archive.Archive
	namesLines bool // a revision alone may be ambiguous
	progress   Progress
}

// nameOf returns the name of a timeline in a Point.
func (s archiveSearch) nameOf(line string) string {
	if !s.namesLines {
		return ""
	}
	return line
}

// readLines reads all timelines, or as much of them as the window needs.
func (s archiveSearch) readLines(ctx context.Context, lines []*archive.Line) error {
	var since time.Time
	first := slices.IndexFunc(lines, func(l *archive.Line) bool { return s.window.until > 0 && s.nameOf(l.Name) == s.window.from.Line })
	if first >= 0 {
		lines = lines[first:]
		since = s.basesInWindow(lines[0].Bases)[0].Taken
	}
	if err := s.archive.ListPeriod(ctx, lines, since, time.Time{}); err != nil {
		return err
	}

	var reach int64
	for _, line := range lines {
		for _, stretch := range line.Stretches() {
			if s.beforeWindow(line.Name, stretch.Reach()+1) {
				continue
			}
			if err := s.readStretch(ctx, stretch); err != nil || s.window.passed(s.at) {
				return err
			}
			reach = stretch.Reach()
		}
	}

	if s.at.Revision < reach {
		return hint.New(fmt.Errorf("%w: after revision %d, so later deletions are unknown", archive.ErrGap, s.at.Revision),
			"for the points in time that can be restored, see: %s", hint.Archive("status", s.archive.Bucket.URL()))
	}
	return nil
}

// beforeWindow reports whether the search does not need the states before a revision.
func (s archiveSearch) beforeWindow(line string, revision int64) bool {
	return s.nameOf(line) == s.window.from.Line && revision <= s.window.from.Revision
}

// basesInWindow returns the bases from the last one before the window.
func (s archiveSearch) basesInWindow(bases []*archive.Folder) []*archive.Folder {
	for len(bases) > 1 && s.beforeWindow(bases[1].Line, bases[1].Revision) {
		bases = bases[1:]
	}
	return bases
}

// readStretch reads one base snapshot and the changes after it. It only needs a later base if a segment is missing.
func (s archiveSearch) readStretch(ctx context.Context, stretch *archive.Stretch) error {
	for i, base := range s.basesInWindow(stretch.Bases) {
		if i > 0 && base.Revision <= s.at.Revision {
			continue
		}
		if err := s.readBase(ctx, base); err != nil {
			return err
		}
		if err := s.readChanges(ctx, stretch.Steps); err != nil || s.window.passed(s.at) {
			return err
		}
	}
	return nil
}

func (s archiveSearch) readBase(ctx context.Context, base *archive.Folder) error {
	f, err := s.archive.OpenBase(ctx, base, s.progress)
	if err != nil {
		return err
	}
	defer f.Close()

	state, err := s.archive.BaseFindings(ctx, base, f)
	if err != nil {
		return err
	}
	if err := state.Check(soundness.Undo); err != nil {
		return hint.New(err, "%s, use a copy of that state, or of a later one: %s", soundness.AlarmAdvice,
			hint.SnapshotX("save", "unverified.db").Flag("from", state.Name).Switch(soundness.AllowFlag))
	}
	return s.readSnapshot(ctx, f, s.nameOf(base.Line), base.Taken)
}

// readChanges reads the segments that continue the last state, up to the first gap.
func (s archiveSearch) readChanges(ctx context.Context, all []archive.Step) error {
	var steps []archive.Step
	var size int64
	reached := s.at
	for _, step := range all {
		if s.window.passed(reached) {
			break
		}
		if step.From <= reached.Revision && reached.Revision < step.To {
			steps = append(steps, step)
			size += step.Size
			reached.Revision = step.To
		}
		if step.To == reached.Revision && step.Until.After(s.until) {
			s.until = step.Until
		}
	}

	s.progress.Start("searching the changes", size)
	defer s.progress.Finish()
	return s.archive.Read(ctx, steps, func(step archive.Step, _ archive.Changes, revisions []archive.Revision) error {
		s.progress.Add(step.Size)
		for _, rev := range revisions {
			if rev.At.Revision <= s.at.Revision { // segments can overlap
				continue
			}
			d := Deletion{Before: s.at, Last: rev.At.Revision, Until: rev.At.Revision, NotBefore: rev.Time, NotAfter: rev.Time}
			for _, record := range rev.Records {
				if err := s.apply(record.Value, record.Delete, &d); err != nil {
					return err
				}
			}
			s.at.Revision = rev.At.Revision
		}
		return nil
	})
}

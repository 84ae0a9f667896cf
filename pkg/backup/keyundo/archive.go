package keyundo

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// recentPeriod is the end of an archive that is searched first. An archive of a year has millions of segments.
const recentPeriod = 24 * time.Hour

// SearchArchive returns the deletions in the last day of an archive or, if that has none, in the whole archive. It also
// returns the newest state. Keys of that state which the cluster lacks count as one more deletion, because an archive is
// always a little behind.
func SearchArchive(ctx context.Context, a *archive.Archive, cluster *etcdclient.KV, selected Selection, p Progress) (h History, newest Point, err error) {
	lines, err := a.LinesAt(ctx, archive.Moment{})
	if err != nil {
		return h, newest, err
	}
	begin, _, _, _ := lines[0].Ends()
	_, end, _, _ := lines[len(lines)-1].Ends()

	for _, since := range []time.Time{end.Add(-recentPeriod), {}} {
		s := archiveSearch{search: newSearch(selected), archive: a, since: since, namesLines: len(lines) > 1, progress: p}
		if err := s.readLines(ctx, lines); err != nil {
			return h, newest, err
		}
		if err := s.compare(ctx, cluster); err != nil {
			return h, newest, err
		}

		h = s.history()
		newest = s.at
		if len(h.Deletions) > 0 || since.Before(begin) {
			break
		}
	}
	return h, newest, nil
}

// archiveSearch is a search in an archive.
type archiveSearch struct {
	*search
	archive    *archive.Archive
	since      time.Time // it begins with the last base snapshot before this time
	namesLines bool      // a revision alone may be ambiguous
	progress   Progress
}

func (s archiveSearch) readLines(ctx context.Context, lines []*archive.Line) error {
	if err := s.archive.ListPeriod(ctx, lines, s.since, time.Time{}); err != nil {
		return err
	}

	var reach int64
	for _, line := range lines {
		for _, stretch := range line.Stretches() {
			if _, end := stretch.Ends(); end.Before(s.since) {
				continue
			}
			if err := s.readStretch(ctx, stretch); err != nil {
				return err
			}
			reach = stretch.Reach()
		}
	}

	if s.at.Revision < reach {
		return hint.New(fmt.Errorf("%w: after revision %d, so later deletions are unknown", archive.ErrGap, s.at.Revision),
			"add a point in time to the URL; for those that can be restored, see: %s", hint.Archive("status", s.archive.Bucket.URL()))
	}
	return nil
}

// readStretch reads one base snapshot and the changes after it. It only needs a later base if a segment is missing.
func (s archiveSearch) readStretch(ctx context.Context, stretch *archive.Stretch) error {
	bases := stretch.Bases
	for len(bases) > 1 && bases[1].Taken.Before(s.since) {
		bases = bases[1:]
	}

	for i, base := range bases {
		if i > 0 && base.Revision <= s.at.Revision {
			continue
		}
		if err := s.readBase(ctx, base); err != nil {
			return err
		}
		if err := s.readChanges(ctx, stretch.Steps); err != nil {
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

	line := ""
	if s.namesLines {
		line = base.Line
	}
	return f.Explain(s.readSnapshot(ctx, f, line, base.Taken))
}

// readChanges reads the segments that continue the last state, up to the first gap.
func (s archiveSearch) readChanges(ctx context.Context, all []archive.Step) error {
	var steps []archive.Step
	var size int64
	reached := s.at.Revision
	for _, step := range all {
		if step.From <= reached && reached < step.To {
			steps = append(steps, step)
			size += step.Size
			reached = step.To
		}
		if step.To == reached && step.Until.After(s.until) {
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
			d := Deletion{Before: s.at, Last: rev.At.Revision, NotBefore: rev.Time, NotAfter: rev.Time}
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

// compare records the keys of the last state that the cluster lacks.
func (s archiveSearch) compare(ctx context.Context, cluster *etcdclient.KV) error {
	keys := slices.Sorted(maps.Keys(s.existing))
	return cluster.Read(ctx, lookups(keys, 0), func(i int, found *mvccpb.KeyValue) error {
		if found == nil {
			s.noteDeleted(Deletion{Before: s.at, NotBefore: s.until}, keys[i], s.existing[keys[i]])
		}
		return nil
	})
}

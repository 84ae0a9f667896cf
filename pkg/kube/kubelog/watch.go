package kubelog

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// patience is the number of requests without new changes after which other folders are listed. An
// archiver stores something every few seconds, even if nothing changes. After a new base snapshot, it
// continues in another folder.
const patience = 10

// waitForMore waits for new changes, calls v for them, and returns the reader for the following ones.
func (l *Log) waitForMore(ctx context.Context, r *reader, v Visitor) (*reader, error) {
	for range patience {
		if !task.Wait(ctx, l.pause) {
			return r, ctx.Err()
		}

		segments, err := l.archive.After(ctx, &archive.Head{Line: r.folder.Line, Folder: r.folder.Name}, r.newest)
		if err != nil {
			return r, err
		}
		if len(segments) == 0 {
			continue
		}

		var steps []archive.Step
		for i := range segments {
			steps = append(steps, archive.Step{Folder: r.folder, Piece: &segments[i]})
		}
		if err := r.follow(ctx, steps, v); err != nil {
			return r, err
		}
		return r, v.Pause()
	}

	lines, err := l.archive.LinesAt(ctx, archive.Moment{})
	if err == nil {
		err = l.archive.ListPeriod(ctx, lines, r.folder.Taken, time.Time{})
	}
	if err != nil {
		return r, err
	}

	if l.parts, err = l.divide(ctx, lines, r.until); err != nil {
		return r, err
	}
	return l.read(ctx, r, v)
}

// minRebuild is how many bytes the spool may always have. It is only rebuilt when it is larger.
const minRebuild = 256 << 20

// shrink rebuilds the spool with only the last version of each key, if it has grown enough.
func (r *reader) shrink() error {
	if r.spool.size < minRebuild+2*r.kept {
		return nil
	}

	s, err := newSpool()
	if err != nil {
		return err
	}

	for key, at := range r.last {
		if at < 0 {
			if at != made {
				delete(r.last, key)
			}
			continue
		}

		v, err := r.spool.read(at)
		if err == nil {
			r.last[key], err = s.add(v)
		}
		if err != nil {
			s.close()
			return err
		}
	}

	r.spool.close()
	r.spool = s
	r.kept = s.size
	return s.out.Flush()
}

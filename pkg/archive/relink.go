package archive

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Relink restores the deleted objects that name the successor of a timeline. Without such an object, two timelines seem
// to be the newest. It is a copy of the description of the successor's first base, so Relink needs that base.
//
// Relink reports whether it has restored an object. It also returns the number of timelines, and lists each of them.
func (a *Archive) Relink(ctx context.Context) (restored bool, timelines int, err error) {
	s := a.lister()
	lines, _, err := s.root(ctx)
	if err != nil || len(lines) < 2 {
		return false, len(lines), err
	}
	if err := each(ctx, lines, s.bases); err != nil {
		return false, len(lines), err
	}

	open := linesByName(where(lines, (*Line).isOpen))
	if len(open) < 2 {
		return false, len(lines), nil
	}
	for _, l := range where(lines, func(l *Line) bool { return len(l.Bases) > 0 }) {
		linked, err := a.link(ctx, l.Bases[0], open)
		if err != nil {
			return restored, len(lines), err
		}
		restored = restored || linked
	}
	return restored, len(lines), nil
}

// link stores the description of a base as the successor of the timeline that it continues, if that is one of the open ones.
// It reports whether it has stored it.
func (a *Archive) link(ctx context.Context, first *Folder, open map[string]*Line) (bool, error) {
	stored, err := a.Bucket.Get(ctx, first.path(baseName))
	if errors.Is(err, bucket.ErrNotFound) { // the base is unfinished
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer stored.Close()
	object, err := io.ReadAll(io.LimitReader(stored, headerLimit))
	if err != nil {
		return false, err
	}

	var b Base
	authentic := a.Key.unseal(bufio.NewReader(bytes.NewReader(object)), &b) == nil && b.Line == first.Line
	if !authentic || b.Continues == nil || open[b.Continues.Line] == nil {
		return false, nil
	}

	err = a.Bucket.Put(ctx, nextAfter(b.Continues), bytes.NewReader(object), int64(len(object)))
	if errors.Is(err, bucket.ErrExists) { // the list was outdated
		return false, nil
	}
	return err == nil, err
}

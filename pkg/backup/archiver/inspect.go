package archiver

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver/internal/statemachine"
)

// inspect checks in the background whether another archiver writes, and whether the archive still has the current
// base and its segments.
func (a *archiver) inspect() {
	mine := a.ownSegments
	if a.live == nil || len(mine) < 2 {
		return
	}

	at := &archive.Head{Line: a.live.line, Folder: a.live.folder, Intact: a.live.intact}
	a.ownSegments = mine[len(mine)-1:]
	a.start(a.connection, func(ctx context.Context) statemachine.Event {
		var around statemachine.Inspected
		stored := slices.DeleteFunc(slices.Clone(mine[1:]), func(name string) bool { return a.spool.isWaiting(at.Line + "/" + at.Folder + "/" + name) })
		others, err := a.Archive.Since(ctx, at, mine[0])
		if err != nil {
			return around // the spool reports errors of the archive
		}

		relinked := a.relink(ctx)
		around.Gone = isGone(ctx, a.Archive.Bucket, at, stored, others)
		if !around.Gone {
			around.Gone, around.Damaged = a.checkFolder(ctx, at, mine[0])
		}
		around.Gone = around.Gone || relinked
		around.Writer, around.Rival = a.rival(ctx, at, mine, others)
		if others.Continued {
			around.Writer = a.newestWriter(ctx)
			around.Rival = true
		}
		return around
	})
}

// segmentsPerRequest is how many objects a store lists in one answer.
const segmentsPerRequest = 1000

// checkFolder reports why no state after a stored segment can be restored: a segment is missing between it and the base
// of at, or an object is cut short. It lists the whole folder. For a large folder, it skips inspections, so that it
// needs one request for each of them on average.
func (a *archiver) checkFolder(ctx context.Context, at *archive.Head, segment string) (gap, damaged bool) {
	if a.skipGaps.Add(-1) >= 0 || a.spool.isWaiting(at.Line+"/"+at.Folder+"/"+segment) {
		return false, false
	}

	to, _, _ := archive.ParsePiece(segment)
	for range 2 { // a list can be incomplete
		state, err := a.Archive.CheckFolder(ctx, at)
		if err != nil || state.Reach >= to {
			a.skipGaps.Store(int64(state.Segments / segmentsPerRequest))
			return false, state.Damaged
		}
	}
	return true, false
}

// relink reports whether a link between two timelines was missing, and restores it. It skips inspections, so that it needs
// about one request for each of them.
func (a *archiver) relink(ctx context.Context) bool {
	if a.skipLinks.Add(-1) >= 0 {
		return false
	}

	restored, timelines, _ := a.Archive.Relink(ctx) // the spool reports errors of the archive
	a.skipLinks.Store(int64(timelines - 1))
	return restored
}

// newestWriter returns the name of the archiver of the newest timeline, or "" if it is unknown.
func (a *archiver) newestWriter(ctx context.Context) string {
	f, err := a.Archive.Find(ctx, archive.Moment{})
	if err != nil {
		return ""
	}

	base, err := a.Archive.ReadBase(ctx, f)
	if err != nil {
		return ""
	}
	if base.Writer == a.machine.Me { // the new timeline has no base yet
		return ""
	}
	return base.Writer
}

// rival returns the name of an archiver to which this one must leave the recording: to an archiver that has a
// newer base or, if both write after the same base, to the one whose name comes first. Two archivers at the
// same time do no harm, but cost twice as much.
func (a *archiver) rival(ctx context.Context, at *archive.Head, mine []string, others archive.Since) (string, bool) {
	_, since, _ := archive.ParsePiece(mine[1])
	for _, f := range others.Newer {
		base, err := a.Archive.ReadBase(ctx, f)
		if _, until := f.Reach(); err == nil && base.Writer != a.machine.Me && len(f.Changes) > 0 && until.After(since) {
			return base.Writer, true
		}
	}

	for _, p := range others.Changes {
		if slices.Contains(mine, p.Name) {
			continue
		}
		if writer, err := a.Archive.Writer(ctx, at, p.Name); err == nil && writer < a.machine.Me {
			return writer, true
		}
	}
	return "", false
}

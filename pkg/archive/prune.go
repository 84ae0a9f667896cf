package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Prune carries out a plan, the oldest folder first, and returns it. After an interruption, the next plan lists the
// remaining objects.
func (a *Archive) Prune(ctx context.Context, plan *Plan, p Progress) (*Plan, error) {
	p = orSilent(p)
	defer p.Finish()
	if err := a.CheckRecords(ctx, plan); err != nil {
		return nil, err
	}

	p.Start("deleting", plan.Size())
	folders := slices.Concat(plan.Delete, plan.Thin)
	// A base within the changes of another one goes first, or a hole would follow it.
	slices.SortFunc(folders, func(a, b *Folder) int {
		return cmp.Or(
			strings.Compare(a.Line, b.Line),
			cmp.Compare(plan.ends[a], plan.ends[b]),
			a.segments-b.segments,
			byName(a, b),
		)
	})

	for i, f := range folders {
		kind := prunedPlain
		if slices.Contains(plan.Thin, f) {
			kind = prunedChanges
		} else if plan.policy.thins() || f.thinned {
			kind = prunedAll
		}

		prune := func() error { return a.pruneFolder(ctx, f, kind, plan.ends[f], p) }
		if err := a.withRoom(ctx, plan, folders[i:], prune, p); err != nil {
			return nil, err
		}
	}

	if err := plan.updateIndex(ctx, a); err != nil && ctx.Err() != nil { // the index is optional, and the store may still be full
		return nil, err
	}
	return plan, nil
}

// withRoom calls prune, which needs space for its records. While the disk is full, it deletes objects that the plan
// gives up in the remaining folders, and tries again.
//
// These objects have no record yet, so withRoom deletes as few as possible, and no description: after an
// interruption, the next plan still finds their folders, and records them. Snapshots come first, because the changes
// show that plan where a hole ends.
func (a *Archive) withRoom(ctx context.Context, plan *Plan, remaining []*Folder, prune func() error, p Progress) error {
	err := prune()
	for _, f := range remaining {
		if !durable.DiskFull(err) {
			return err
		}
		if !slices.Contains(plan.Delete, f) {
			continue
		}
		if err := a.Bucket.Delete(ctx, f.path(snapshotName)); err != nil {
			return err
		}
		p.Add(f.snapshot)
		err = prune()
	}

	for _, f := range remaining {
		if !durable.DiskFull(err) {
			return err
		}
		if err := a.remove(ctx, f, true, p); err != nil {
			return err
		}
		err = prune()
	}
	return err
}

// updateIndex names the emptied timelines in the index of the archive, after the plan was carried out.
func (p *Plan) updateIndex(ctx context.Context, a *Archive) error {
	newlyEmptied := func(l *Line) bool { return p.emptied[l] && !l.emptied }
	if a.Line != "" || !slices.ContainsFunc(p.lines, newlyEmptied) {
		return nil
	}
	x, err := a.readEmptied(ctx)
	if err != nil {
		return err
	}
	lines := slices.SortedFunc(slices.Values(p.lines), func(a, b *Line) int { return strings.Compare(a.Name, b.Name) })
	return x.replace(ctx, lines, func(l *Line) bool { return p.emptied[l] })
}

// CheckRecords returns an error if a plan needs records, and the key cannot seal them.
func (a *Archive) CheckRecords(ctx context.Context, plan *Plan) error {
	if !plan.policy.thins() && !slices.ContainsFunc(plan.Delete, func(f *Folder) bool { return f.thinned }) {
		return nil
	}
	sealed, err := a.checksSeals(ctx, basesOf(plan.lines))
	if err == nil && !sealed {
		err = fmt.Errorf("prune must seal its records in an archive that it thins out: %w", a.Key.sealError())
	}
	return err
}

// pruneFolder stores the records of a kind for a folder, and deletes its objects. A policy without tiers leaves no holes,
// so its records are optional: prune also works in a full store, and for a user who may not write.
func (a *Archive) pruneFolder(ctx context.Context, f *Folder, kind string, to int64, p Progress) error {
	if kind == prunedChanges {
		return a.thinFolder(ctx, f, to, p)
	}

	recordErr := a.putRecords(ctx, f, kind, to)
	if err := ctx.Err(); err != nil {
		return err
	}
	if recordErr != nil && kind != prunedPlain {
		return recordError(recordErr)
	}

	if err := a.remove(ctx, f, false, p); err != nil {
		return err
	}
	if errors.Is(recordErr, bucket.ErrDenied) {
		return nil
	}
	if recordErr != nil {
		_ = a.putRecords(ctx, f, kind, to) // there may be space now; RecordOutdated reports a missing record where it matters
	}
	return a.revokeKept(ctx, f)
}

// recordError adds a hint to the error for a required record. Stores have no common error for a full quota.
func recordError(cause error) error {
	err := fmt.Errorf("store a record of prune: %w", cause)
	switch {
	case errors.Is(err, bucket.ErrDenied):
		return hint.New(err, "to thin out an archive, these credentials must be allowed to write into its directory %s", prunedFolder)
	case durable.DiskFull(err), hint.Of(err) == "":
		return hint.New(err, "if the backup storage is full, raise its quota or free a little space outside the archive, and run this command again")
	}
	return err
}

// Delete removes a base and its changes. It removes the description first, so that readers never find an
// incomplete base.
func (a *Archive) Delete(ctx context.Context, f *Folder) error {
	kind := prunedPlain
	if f.thinned {
		kind = prunedAll
	}
	return a.pruneFolder(ctx, f, kind, 0, silent{})
}

// remove deletes the objects of a folder. It deletes the last segments first, so that the remaining ones can still be
// read after an interruption.
func (a *Archive) remove(ctx context.Context, f *Folder, onlySegments bool, p Progress) error {
	if !onlySegments {
		a.deleted = append(a.deleted, f)
		if err := a.Bucket.Delete(ctx, f.path(baseName)); err != nil {
			return err
		}
	}

	var objects []bucket.Entry
	for e, err := range a.Bucket.List(ctx, f.path(""), "") {
		if err != nil {
			return err
		}
		if e.Folder() {
			continue
		}
		if _, _, isSegment := ParsePiece(path.Base(e.Name)); isSegment || !onlySegments {
			objects = append(objects, e)
		}
	}

	slices.Reverse(objects)
	return each(ctx, objects, func(ctx context.Context, e bucket.Entry) error {
		defer p.Add(e.Size)
		return a.Bucket.Delete(ctx, e.Name)
	})
}

// RecordOutdated records the bases that are outdated under a policy and that only exist as earlier versions, because they
// were deleted without a record: without the key, without the permission to write, or by an earlier program. Readers
// would report them as lost. It returns an error if such bases remain. Call it after Delete.
func (a *Archive) RecordOutdated(ctx context.Context, p Policy) error {
	store, is := a.Bucket.(bucket.Versioned)
	if !is {
		return nil
	}

	reader := &Archive{Bucket: store, Key: a.Key, Line: a.Line}
	reader.UseVersions()
	lines, err := reader.lister().list(ctx, lister.last)
	if err != nil {
		return err
	}

	sealed, err := reader.checksSeals(ctx, basesOf(lines))
	if err != nil {
		return err
	}
	if !sealed {
		// Without the key, the reader accepts every record, and so finds nothing lost. Readers with the key will, if
		// the store has kept versions of the deleted folders.
		for _, f := range a.deleted {
			if kept, err := store.Versions(ctx, f.path("")); err == nil && len(kept) > 0 {
				return reader.Key.sealError()
			}
		}
		return nil
	}

	old := slices.DeleteFunc(foldersOf(lines), func(f *Folder) bool { return f.Taken.After(p.Since) || f.thinned })
	if err := each(ctx, old, reader.listBase); err != nil {
		return err
	}
	lost := slices.Concat(reader.Lost(), reader.SoftDeleted())
	if len(lost) == 0 {
		return nil
	}

	plan, err := reader.PlanPrune(ctx, p, nil)
	if err != nil {
		return err
	}
	for _, f := range plan.Delete {
		if slices.Contains(lost, f.path(baseName)) && !f.thinned {
			if err := a.putRecords(ctx, f, prunedPlain, 0); err != nil {
				return err
			}
		}
	}
	return nil
}

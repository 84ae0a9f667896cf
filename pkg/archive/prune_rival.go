package archive

import (
	"context"
	"slices"
	"strings"
)

// Two prunes with different policies can run simultaneously: one deletes a snapshot, while the other records that it
// keeps it. Readers would report that snapshot as lost. So each prune first does its own part, and then checks for the
// part of the other. At least one of them finds it, and records the deletion again.

// thinFolder records that the snapshot of a folder is kept, and deletes its changes.
func (a *Archive) thinFolder(ctx context.Context, f *Folder, to int64, p Progress) error {
	own := a.Key.newRecords(f, prunedChanges, to)
	detailed, plain := own[0], own[1]
	if err := putEmpty(ctx, a.Bucket, detailed.name); err != nil {
		return recordError(err)
	}

	current, err := a.currentRecords(ctx, f)
	if err != nil {
		return err
	}
	givenUp := f.records.deleted() || slices.Contains(current, plain) && !slices.Contains(f.records, plain)

	if err := putEmpty(ctx, a.Bucket, plain.name); err != nil {
		return recordError(err)
	}
	if err := a.remove(ctx, f, true, p); err != nil {
		return err
	}
	if !givenUp { // then a missing snapshot is a loss, which no record may hide
		return nil
	}

	names, err := listNames(ctx, a.Bucket, f.path(""))
	if err != nil || slices.Contains(names, f.path(baseName)) {
		return err
	}
	return a.revokeKept(ctx, f)
}

// revokeKept records that the snapshot of a folder is deleted, if its current records say that it is kept.
func (a *Archive) revokeKept(ctx context.Context, f *Folder) error {
	current, err := a.currentRecords(ctx, f)
	if err != nil {
		return err
	}
	state := current.merged()
	if state.deleted() {
		return nil
	}

	all := a.Key.sealRecord(f, record{round: current.round(), kind: prunedAll, to: state.to})
	if err := putEmpty(ctx, a.Bucket, all.name); err != nil {
		return recordError(err)
	}
	return nil
}

// currentRecords lists the records of one folder again.
func (a *Archive) currentRecords(ctx context.Context, f *Folder) (records, error) {
	folder := prunedFolder + f.Line + "/"
	var names []string
	for e, err := range a.Bucket.List(ctx, folder, folder+f.Name) {
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(e.Name, folder+f.Name) {
			break
		}
		names = append(names, e.Name)
	}
	return a.Key.parseRecords(f.Line, names)[f.Name], nil
}

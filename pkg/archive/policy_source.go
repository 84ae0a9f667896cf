package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// A copy without a policy keeps everything. The objects here let a later policy know that. They can only prevent a
// deletion, so a copy without the key may store them, too.

// copyMark is an empty object in a copy that had no policy when it got data.
const copyMark = policiesFolder + "copy"

// MarkAsCopy stores that the archive is a copy, and the record of its source's policy. It does nothing if the archive
// has a policy of its own. Errors of the archive's own store are a DestinationError.
func (a *Archive) MarkAsCopy(ctx context.Context, source *Archive) error {
	to := destination{a.Bucket}
	stored, err := listNames(ctx, to, policiesFolder)
	if err != nil || len(policyNumbers(stored, ownPolicy)) > 0 {
		return err
	}
	if !slices.Contains(stored, copyMark) {
		if err := putEmpty(ctx, to, copyMark); err != nil {
			return err
		}
	}

	names, err := listNames(ctx, source.Bucket, policiesFolder)
	if err != nil {
		return err
	}
	kind, number := newestPolicy(names)
	if number == 0 || slices.Contains(stored, sourcePolicy.name(number)) {
		return nil
	}

	object, err := source.Bucket.Get(ctx, kind.name(number))
	if err != nil {
		return err
	}
	defer object.Close()
	record, err := io.ReadAll(io.LimitReader(object, headerLimit))
	if err != nil {
		return err
	}
	err = to.Put(ctx, sourcePolicy.name(number), bytes.NewReader(record), int64(len(record)))
	if errors.Is(err, bucket.ErrExists) { // another process has just stored it
		return nil
	}
	return err
}

// newestPolicy returns the archive's own newest record among names, or else that of its source. 0: there is none.
func newestPolicy(names []string) (kind policyKind, number int64) {
	for _, kind := range []policyKind{ownPolicy, sourcePolicy} {
		if numbers := policyNumbers(names, kind); len(numbers) > 0 {
			return kind, numbers[0]
		}
	}
	return ownPolicy, 0
}

// NewestPolicy returns the newest record of the archive. If it has none, it returns the one that MarkAsCopy has stored,
// or else the zero record. marked reports whether MarkAsCopy has marked the archive.
func (a *Archive) NewestPolicy(ctx context.Context) (r PolicyRecord, marked bool, err error) {
	names, err := listNames(ctx, a.Bucket, policiesFolder)
	if err != nil {
		return r, false, err
	}
	if kind, number := newestPolicy(names); number > 0 {
		r, err = a.readPolicy(ctx, kind, number)
	}
	return r, slices.Contains(names, copyMark), err
}

// WouldLose reports whether a policy deletes a snapshot or changes of the archive. It reads no snapshot. If the archive
// ends before the period of the policy, its last snapshot counts, too, because the next one replaces it.
func (a *Archive) WouldLose(ctx context.Context, policy Policy) (bool, error) {
	p := &planner{Archive: *a, policy: policy, progress: silent{}}
	if err := p.read(ctx); err != nil || len(basesOf(p.lines)) == 0 {
		return false, err
	}
	plan := p.plan()
	hasData := func(f *Folder) bool { return f.complete() || f.segments > 0 }
	if slices.ContainsFunc(slices.Concat(plan.Delete, plan.Thin), hasData) {
		return true, nil
	}
	end, err := a.RetentionStart(ctx, policy.Now)
	return end.Before(policy.Since), err
}

package retention

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Adopt is Check, and then records the policy. A record that cannot be stored is not an error, because prune must work on
// a full disk, and without the permission to write: see NotRecorded.
func (g *Guard) Adopt(ctx context.Context) error {
	g.NotRecorded = nil
	for tried := int64(0); ; tried = g.next {
		if err := g.Check(ctx); err != nil || g.next == 0 {
			return err
		}

		err := g.record(ctx, g.Job, g.next)
		anotherWasFirst := errors.Is(err, bucket.ErrExists) && g.next > tried
		if !anotherWasFirst {
			g.NotRecorded = err
			return ctx.Err()
		}
	}
}

// RecordIsOptional reports whether the credentials do not allow the first record, and no job relies on it. Credentials
// that may only write to pruned/ are a supported setup.
func (g *Guard) RecordIsOptional() bool {
	return errors.Is(g.NotRecorded, bucket.ErrDenied) && !g.HasRecord() && (g.Job == "" || g.Job == archive.InheritedJob)
}

// Install is Check, and then records the policy for a new job with an ID, which supersedes all other jobs. It returns the
// ID that the job must use: the recorded one if the policy is unchanged, and otherwise id.
func (g *Guard) Install(ctx context.Context, id archive.JobID) (archive.JobID, error) {
	h, err := g.readHistory(ctx)
	switch {
	case err != nil:
		return id, err
	case h.last == nil && !g.Keeps.Deletes():
		return id, nil
	case h.has(g.Keeps) && h.newest.Job != "":
		return archive.JobID(h.newest.Job), nil
	}

	if err := g.Check(ctx); err != nil {
		return id, err
	}
	return id, g.record(ctx, id, h.newest.Number+1)
}

func (g *Guard) record(ctx context.Context, job archive.JobID, number int64) error {
	return g.Archive.RecordPolicy(ctx, archive.PolicyRecord{
		Number: number, Job: string(job),
		Keep: g.Keeps[EveryMoment], Daily: g.Keeps[Daily], Weekly: g.Keeps[Weekly], Monthly: g.Keeps[Monthly],
	})
}

package retention

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ErrSuperseded is returned if a scheduled job has a policy that the archive no longer has.
var ErrSuperseded = errors.New("the policy of this job was superseded")

// history summarizes the records of an archive, back to the newest one of a job.
type history struct {
	newest   archive.PolicyRecord // zero: there is none
	last     *Periods             // of the newest intact record; nil: there is none
	known    bool                 // a record has the ID and the policy of the job
	replaced bool                 // a later record belongs to another job
	damaged  bool                 // a later record is damaged
}

// has reports whether p is known to be the current policy.
func (h history) has(p Periods) bool { return h.last != nil && *h.last == p && !h.newest.Damaged }

func (g *Guard) readHistory(ctx context.Context) (h history, err error) {
	for r, err := range g.Archive.Policies(ctx) {
		if err != nil {
			return h, fmt.Errorf("read its record: %w", err)
		}

		if h.newest.Number == 0 {
			h.newest = r
		}
		if r.Damaged {
			h.damaged = true
			continue
		}

		if h.last == nil {
			h.last = new(PeriodsOf(r))
		}
		h.known = r.Job == string(g.Job) && PeriodsOf(r) == g.Keeps
		if h.known || g.Job == "" {
			break
		}
		h.replaced = h.replaced || r.Job != ""
	}
	return h, nil
}

// IsRecorded reports whether a policy is known to be the current one of an archive.
func IsRecorded(ctx context.Context, a *archive.Archive, p Periods) bool {
	h, err := (&Guard{Archive: a}).readHistory(ctx)
	return err == nil && h.has(p)
}

// superseded reports whether the run is a job with an earlier policy of the archive. A job that the archive does not
// know is a new one, because archive install cannot reach every archive.
func (g *Guard) superseded(h history) bool {
	switch {
	case g.Job == "", h.last == nil, h.has(g.Keeps):
		return false
	case h.known && (h.replaced || h.newest.Damaged):
		return true
	}
	mayBeOld := h.known || h.damaged || g.Job == archive.InheritedJob
	return mayBeOld && len(g.Keeps.LossesFrom(*h.last)) > 0
}

func (g *Guard) errSuperseded(h history) error {
	url := g.Archive.Bucket.URL()
	err := fmt.Errorf("%w. It keeps %s; but %s now keeps %s", ErrSuperseded, g.Keeps, url, h.last)
	if h.newest.Damaged {
		err = fmt.Errorf("it is not known whether %w, because the last record in the directory policies/ of %s is damaged", ErrSuperseded, url)
	}
	return hint.New(err, "a restore may have brought back an old CronJob: run archive install with the policy that you want. "+
		"With GitOps, apply the current manifest. To confirm the policy of this job, run its command once without %s", archive.JobVariable)
}

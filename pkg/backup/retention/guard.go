package retention

import (
	"context"
	"errors"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Guard compares the policy of a run with what an archive has kept so far.
type Guard struct {
	Archive *archive.Archive
	Keeps   Periods
	GiveUp  []string      // the losses to which the user consents
	Job     archive.JobID // "": the run is not a job of archive install

	Copy   bool             // Archive is the destination of a copy, even if it has no such mark
	Source *archive.Archive // of that copy; nil: it is not open
	EndOf  *archive.Archive // the policy counts back from the end of this archive; nil: from now

	// NotRecorded is why the last call of Adopt could not store a record, or nil.
	NotRecorded error

	history history // that Check has read
	next    int64   // the number for the record of the run; 0: it needs none
	passed  bool    // Check has accepted the policy before
}

// Check decides whether the policy may delete data of the archive. It changes nothing. It returns ErrSuperseded for a job
// with an earlier policy, and a *Refusal if the policy keeps less than the previous one without consent.
func (g *Guard) Check(ctx context.Context) (err error) {
	g.next = 0
	if g.Job == "" && !g.Keeps.Deletes() {
		return nil
	}
	if g.history, err = g.readHistory(ctx); err != nil {
		return g.consentToUnread(ctx, err)
	}

	h := g.history
	currentJob := h.known && !h.replaced
	switch {
	case !g.Keeps.Deletes() && (h.last == nil || g.superseded(h)): // such a job does no harm
		return nil
	case g.superseded(h):
		return g.errSuperseded(h)
	case h.has(g.Keeps) && (g.Job == "" || currentJob): // the policy is already recorded
		return nil
	}

	previous, err := g.previous(ctx)
	if err != nil {
		return err
	}
	if err := previous.Consent(g.Keeps, g.GiveUp); err != nil {
		return err
	}
	g.passed = true
	g.next = h.newest.Number + 1
	return nil
}

// HasRecord reports whether Check has found a record of the archive's own policy.
func (g *Guard) HasRecord() bool { return g.history.newest.Number > 0 }

// errDamaged returns the reason why the policy in a damaged record is not known.
func errDamaged() error {
	return hint.New(errors.New("its last record in the directory policies/ is damaged, or was sealed with another key"), "check the URL and the key")
}

// previous returns what the archive has kept so far.
func (g *Guard) previous(ctx context.Context) (Previous, error) {
	p := Previous{Of: g.Archive.Bucket.URL(), Keeps: g.history.last}
	if g.history.newest.Damaged {
		p.Unknown = errDamaged()
	}
	if g.HasRecord() || g.passed { // after the first check, this run may have copied old snapshots itself
		return p, nil
	}

	source, marked, err := g.Archive.NewestPolicy(ctx)
	if err != nil {
		return p, err
	}
	if g.Copy || marked {
		if p, err = g.previousOfCopy(ctx, source); err != nil {
			return p, err
		}
	}
	if p.Keeps != nil || p.Unknown != nil || g.Keeps.hasTiers() {
		return p, nil
	}

	// An archive also has no record if its credentials could not store one.
	kept, err := g.Archive.HasKept(ctx)
	if kept {
		p.Unknown = hint.New(errors.New("it has daily, weekly or monthly snapshots, but no record of the policy that has kept them"),
			"to keep these snapshots, add the flags for their tiers")
	}
	return p, err
}

// previousOfCopy is previous for a copy without a policy. source is the record that it has from its source, or zero. An
// empty copy has nothing to lose, so it can get any policy.
func (g *Guard) previousOfCopy(ctx context.Context, source archive.PolicyRecord) (p Previous, err error) {
	p = Previous{Of: g.Archive.Bucket.URL(), Copy: true}
	if p.Loses, err = g.loses(ctx, g.Keeps); err != nil {
		return p, err
	}
	if _, err := g.Archive.Outline(ctx); errors.Is(err, archive.ErrEmpty) {
		return p, nil
	}

	if source.Number == 0 && g.Source != nil { // an earlier release has made the copy
		if source, _, err = g.Source.NewestPolicy(ctx); err != nil && !errors.Is(err, bucket.ErrDenied) {
			return p, err
		}
	}

	switch {
	case source.Damaged:
		p.Unknown = errDamaged()
	case source.Number > 0:
		p.Keeps = new(PeriodsOf(source))
		p.LosesAnyway, err = g.loses(ctx, *p.Keeps)
	}
	return p, err
}

// loses reports whether a policy deletes data that the archive has now.
func (g *Guard) loses(ctx context.Context, keeps Periods) (_ bool, err error) {
	now := time.Now()
	policy := keeps.From(now, now)
	if g.EndOf != nil {
		if policy, err = keeps.At(ctx, g.EndOf, now); err != nil {
			return false, err
		}
	}
	return g.Archive.WouldLose(ctx, policy)
}

// consentToUnread is Check for an archive whose records could not be read. If its store does not work at all, that
// is the error. An empty copy has no record and nothing to lose.
func (g *Guard) consentToUnread(ctx context.Context, cause error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	empty := true
	for _, err := range g.Archive.Bucket.List(ctx, "", "") {
		if err != nil {
			return err
		}
		empty = false
		break
	}
	if empty && g.Copy {
		g.passed = true
		return nil
	}
	return Previous{Of: g.Archive.Bucket.URL(), Unknown: cause}.Consent(g.Keeps, g.GiveUp)
}

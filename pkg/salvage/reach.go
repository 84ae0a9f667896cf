package salvage

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// readReach determines how far the pages of the member's db reach, whether that db is intact or not.
func (m *member) readReach(ctx context.Context) (err error) {
	if !m.hasPages() {
		return nil
	}
	m.reach, err = repair.ReadReach(ctx, m.own.db, m.logForRepair(), m.own.applied(), m.own.revision)
	if err == nil && m.own.dbErr == nil {
		m.recreated, err = repair.LossIfRecreated(ctx, m.logForRepair(), m.own.applied(), m.own.revision)
	}
	return err
}

// furthestMember returns the member whose pages have the highest revision. The result must reach that revision.
//
// Without a majority, only the winner counts, because the report already says that other members may have more than its
// database and log. But if the log is replayed on an empty database, the pages of all members count.
func (e *election) furthestMember() *member {
	startsEmpty := e.winner.db == ""
	if !e.majority && !startsEmpty {
		return e.winner
	}
	furthest := e.winner
	for _, m := range e.members {
		if m.reach.Revision > furthest.reach.Revision {
			furthest = m
		}
	}
	return furthest
}

// endsAtLostEntries reports whether the result is the exact state before the entries that the report lists as lost.
// That is not known of a log that begins without data, because etcd may have begun it next to older pages.
func (e *election) endsAtLostEntries() bool {
	w := e.winner
	damagedLogMatchesDB := w.comparedFrom > 0 && w.log.Damage != nil
	ownHistory := damagedLogMatchesDB || !logcheck.SinceEmpty(w.log)
	return e.lost() != nil && (e.base != nil || ownHistory)
}

// checkReach replays the log if a page is ahead of the chosen database. If the replay ends before that page, checkReach
// notes the writes that the log has lost, or else rejects the database, so that a repair follows.
func (e *election) checkReach(ctx context.Context, cfg Config) error {
	w := e.winner
	furthest := e.furthestMember()
	if w.dbErr != nil || furthest.reach.Revision <= w.revision {
		return nil
	}

	if err := w.checkVersions(); err != nil {
		return err
	}
	if err := e.replay(ctx, cfg); err != nil {
		return err
	}

	_, last := w.last()
	revision := e.draft.revision
	omitted := int64(last - e.target(cfg))
	if furthest.reach.Revision <= revision+omitted { // an entry creates one revision at most
		return nil
	}

	if e.endsAtLostEntries() {
		return e.noteLaterWrites(ctx, furthest)
	}

	e.discardDraft()
	fromLogAlone := w.db == "" && furthest.own.dbErr != nil
	dbHasUnloggedWrites := furthest.reachedIndex <= last && furthest.reachedRevision > revision
	if fromLogAlone && dbHasUnloggedWrites && !cfg.AllowDataLoss {
		// For example, etcd was started on a copied db without a log, and has begun a new one.
		return hint.New(fmt.Errorf("%w; the WAL alone only leads to revision %d, and the database has %d",
			furthest.own.dbErr, revision, furthest.reachedRevision),
			"if the database was replaced, use only the WAL: %s\nif etcd has served this database, restore it without the WAL: %s",
			w.logOnlyCommand(cfg), restoreCommand(furthest.own.db))
	}

	why := fmt.Errorf("%.0wthe replay ends at revision %d, but a page of %s has %d",
		snapshot.ErrCorrupt, revision, furthest.own.db, furthest.reach.Revision)
	if w.own.dbErr == nil {
		return w.rejectDB(ctx, why)
	}
	w.dbErr = why
	return nil
}

// discardDraft removes the result of a replay on a database that has turned out to be unusable.
func (e *election) discardDraft() {
	e.draft.discard()
	e.draft = draft{}
	e.later = nil
}

// noteLaterWrites sets e.later to the writes on the pages of a member that the draft lacks.
func (e *election) noteLaterWrites(ctx context.Context, furthest *member) (err error) {
	if e.later, err = repair.LossAfter(ctx, furthest.own.db, e.draft.revision); err != nil {
		return err
	}
	e.later.Exact = !e.unproven && e.dispute == ""

	earlier := e.winner.facts.Loss
	if earlier == nil {
		return nil
	}
	e.later.Doubts = append(e.later.Doubts, earlier.Warning())
	if e.base != nil && !earlier.Exact { // the cluster may never have had the state of that base
		e.later.Exact = false
		e.later.AuthLost = earlier.AuthLost
	}
	return nil
}

// doubted returns the report for a result whose intact database may have been replaced, or differs from another one.
// Otherwise it returns nil.
func (e *election) doubted() *schema.Loss {
	w := e.winner
	switch {
	case e.repaired != nil:
		return nil
	case w.recreated != nil && w.db == w.own.db:
		return w.recreated
	case w.origin.Doubt == "" && e.dispute != "" && w.dbErr == nil:
		return repair.Origin{Doubt: "the databases of the members differ, and it is unknown which one is right"}.Loss(w.revision)
	}
	return w.origin.Loss(w.revision)
}

// doubtNeedsConsent returns the error for a doubted result. accept is the command that writes it.
func (e *election) doubtNeedsConsent(cfg Config, accept hint.Command) error {
	err := fmt.Errorf("%.0wthe result would be partial: %s", snapshot.ErrCorrupt, strings.Join(e.doubted().Doubts, "; "))
	err = reason.With(err, reason.DataLoss)
	if w := e.winner; logcheck.SinceEmpty(w.log) {
		return hint.New(err, "if the database was replaced, use only the WAL: %s\nto keep the database: %s", w.logOnlyCommand(cfg), accept)
	}
	return hint.New(err, "add the directories of other members, or a snapshot as --base, or accept this result: %s", accept)
}

// uncompared returns the report for a result that is doubted, or that is only the winner's db, if neither the log nor another db
// confirms it. Otherwise it returns nil.
func (e *election) uncompared() *schema.Loss {
	w := e.winner
	if loss := e.doubted(); loss != nil || e.repaired != nil || e.equalDBs > 0 || w.applied() <= w.log.LastIndex {
		return loss
	}
	return repair.Uncompared(w.facts, w.revision, w.log.LastIndex)
}

// laterPages returns a note for each db with a page that is ahead of a result at a revision.
func (e *election) laterPages(revision int64) (notes []string) {
	for _, m := range e.members {
		switch {
		case m.reach.Revision > revision:
			notes = append(notes, fmt.Sprintf("%s: a page of its database has revision %d, which the result lacks", m.Dir, m.reach.Revision))
		case m.reach.Highest > revision:
			notes = append(notes, fmt.Sprintf("%s: a free page has revision %d, which the result lacks: "+
				"the page came with the snapshot from which the member started, or the WAL has lost entries", m.Dir, m.reach.Highest))
		}
	}
	return notes
}

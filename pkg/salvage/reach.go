package salvage

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/internal/db/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/internal/db/repair"
	"github.com/etcd-restore/etcd-restore/pkg/schema"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// readReach determines how far the pages of the member's db reach, whether that db is intact or not.
func (m *member) readReach(ctx context.Context) (err error) {
	if !m.hasPages() {
		return nil
	}
	m.reach, err = repair.ReadReach(ctx, m.own.db, m.repairLog(), m.own.applied(), m.own.revision)
	if err == nil && m.own.dbErr == nil {
		m.emptied, err = repair.Emptied(ctx, m.repairLog(), m.own.applied(), m.own.revision)
	}
	return err
}

// witness returns the member whose pages have the highest revision that the result must reach. Without a majority, the
// report already says that other members may have more than the chosen database and log.
func (e *election) witness() *member {
	witness := e.winner
	if !e.majority && e.winner.db != "" {
		return witness
	}
	for _, m := range e.members {
		if m.reach.Revision > witness.reach.Revision {
			witness = m
		}
	}
	return witness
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
	witness := e.witness()
	if w.dbErr != nil || witness.reach.Revision <= w.revision {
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
	if witness.reach.Revision <= revision+omitted { // an entry creates one revision at most
		return nil
	}
	if e.endsAtLostEntries() {
		return e.noteLaterWrites(ctx, witness)
	}
	e.draft.discard()
	e.draft = draft{}
	fromLogAlone := w.db == "" && witness.own.dbErr != nil
	dbHasUnloggedWrites := witness.reachedIndex <= last && witness.reachedRevision > revision
	if fromLogAlone && dbHasUnloggedWrites && !cfg.AllowDataLoss {
		// For example, etcd was started on a copied db without a log, and has begun a new one.
		return hint.New(fmt.Errorf("%w; the log alone only leads to revision %d, and the database has %d",
			witness.own.dbErr, revision, witness.reachedRevision),
			"if etcd has served this database, restore it without the log: %s", restoreCommand(witness.own.db))
	}
	why := fmt.Errorf("%.0wthe replay ends at revision %d, but a page of %s has %d",
		snapshot.ErrCorrupt, revision, witness.own.db, witness.reach.Revision)
	if w.own.dbErr == nil {
		return w.rejectDB(ctx, why)
	}
	w.dbErr = why
	return nil
}

// noteLaterWrites sets e.later to the writes on the pages of a member that the draft lacks.
func (e *election) noteLaterWrites(ctx context.Context, witness *member) (err error) {
	if e.later, err = repair.LossAfter(ctx, witness.own.db, e.draft.revision); err != nil {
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

// uncompared returns the report for a result that is only the winner's db, if neither the log nor another db confirms
// it. Otherwise it returns nil.
func (e *election) uncompared() *schema.Loss {
	w := e.winner
	switch {
	case e.repaired != nil:
		return nil
	case w.emptied != nil && w.db == w.own.db:
		return w.emptied
	case e.equalDBs > 0, w.applied() <= w.log.LastIndex:
		return nil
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
				"the page came with the snapshot from which the member started, or the log has lost entries", m.Dir, m.reach.Highest))
		}
	}
	return notes
}

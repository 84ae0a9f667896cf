package repair

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// mark makes a partial result of the database at path. It stores the report, raises the revision to the highest one that
// a client can have seen, and marks the history as compacted, because it has gaps.
func (p *Plan) mark(path string, done replayed) (result Result, err error) {
	highest := max(done.revision, p.highestPossible())
	result.Loss = p.describe(done, highest)

	err = edit(path, func(db *bbolt.DB) error {
		return db.Update(func(tx *bbolt.Tx) (err error) {
			keys := tx.Bucket([]byte(schema.KeyBucket))
			at := schema.Revision{Main: highest}.Key()
			for _, rec := range p.placeholders {
				if keys.Get(rec.revision().Key()) != nil && !done.keys[rec.key] {
					result.Removed++
				}
				err = errors.Join(err, keys.Delete(rec.revision().Key()))
			}

			if highest > done.revision {
				err = errors.Join(err, keys.Put(at, []byte{})) // as a restore does, for old versions of etcd
			}
			return errors.Join(err, put(tx, schema.MetaBucket, []byte(schema.ScheduledCompactKey), at), putLoss(tx, result.Loss))
		})
	})
	return result, err
}

// newLoss returns an empty report for a result at a revision.
func newLoss(revision int64) *schema.Loss {
	return &schema.Loss{
		Time: time.Now().UTC().Truncate(time.Second), Revision: revision, Revisions: []schema.LostRevisions{},
		Missing: lostKeys(nil), Stale: lostKeys(nil), Revived: lostKeys(nil),
	}
}

func putLoss(tx *bbolt.Tx, loss *schema.Loss) error {
	report, err := json.Marshal(loss.Short())
	if err != nil {
		return err
	}
	return put(tx, schema.LossBucket, []byte(schema.LossKey), report)
}

// StoreLoss stores a report in the database at path, and changes nothing else.
func StoreLoss(path string, loss *schema.Loss) error {
	return edit(path, func(db *bbolt.DB) error {
		return db.Update(func(tx *bbolt.Tx) error { return putLoss(tx, loss) })
	})
}

// Uncompared returns the report for a database that shows no damage, but has applied entries after the end of its log.
func Uncompared(db snapshot.Facts, revision int64, logEnd uint64) *schema.Loss {
	loss := newLoss(revision)
	loss.Doubts = []string{uncompared(logEnd, db.ConsistentIndex)}
	if db.Loss != nil {
		loss.Doubts = append(loss.Doubts, db.Loss.Warning())
	}
	return loss
}

func uncompared(logEnd, applied uint64) string {
	return fmt.Sprintf("the WAL ends at entry %d, so it cannot confirm the database at entry %d", logEnd, applied)
}

// unknownEnd is the doubt after a log has lost its end.
const unknownEnd = "the last revision is not known, and later ones may be lost, too: do not restore without --bump-revision"

// highestPossible returns a limit for the revision that the cluster has reached. An entry creates one revision at most.
func (p *Plan) highestPossible() int64 {
	seen := max(p.highestSeen(), p.revision())
	last := p.log.last
	for _, at := range p.roots {
		seen = max(seen, at.compacted)
		last = max(last, at.index)
	}

	a, found := p.log.anchorBefore(maxRevision, last)
	endLost := p.log.Log != nil && (last > p.log.last || p.log.Info.Damage != nil)
	noRootOrAnchor := !found && len(p.roots) == 0
	oldRootWithoutLog := p.log.Log == nil && !p.root.current
	if endLost || noRootOrAnchor || oldRootWithoutLog {
		p.doubt(unknownEnd)
	}

	if found {
		return max(seen, a.revision+p.log.changesIn(a.index, last)+int64(last-p.log.last))
	}
	if p.log.Log == nil && !p.final {
		return seen
	}
	return max(seen, p.log.expected, min(p.log.compacted, maxRevision/2)) + int64(last)
}

// describe returns the loss.
func (p *Plan) describe(done replayed, highest int64) *schema.Loss {
	loss := newLoss(highest)
	loss.AuthLost = p.authLost

	for _, hole := range union(p.holes, p.unconfirmedEnd(done, highest)) {
		in := schema.LostRevisions{From: max(1, hole.from.main), To: min(hole.to.main, highest)}
		if hole.to == (position{main: in.To}) {
			in.To--
		}
		if in.From <= in.To {
			loss.Revisions = append(loss.Revisions, in)
		}
		if in.To > p.root.finished { // below, a key has only one record
			loss.StaleBefore = in.To
		}
	}
	if p.unconfirmed {
		loss.StaleBefore = highest + 1
	}

	loss.Missing, loss.Stale, loss.Revived = p.affected(done)
	if earlier, err := schema.ParseLoss(p.buckets[schema.LossBucket][schema.LossKey]); err == nil {
		p.doubt("%s", earlier.Warning())
	}

	if len(p.doubts)+len(loss.Revisions) == 0 {
		p.doubt("the database pages and a replay of the WAL do not confirm each other")
	}
	loss.Doubts = append([]string{}, p.doubts...)
	loss.Certain = p.certain
	return loss
}

// unconfirmedEnd returns the revisions after the last one that a page confirms. Their entries may have been lost, or may have had
// another result in the replay, because a key or a lease was missing.
func (p *Plan) unconfirmedEnd(done replayed, highest int64) spans {
	last, _ := p.log.anchorBefore(done.revision+1, p.to)
	confirmed := max(p.revision(), last.revision)
	if confirmed >= highest {
		return nil
	}
	return spans{{position{main: confirmed + 1}, everything().to}}
}

// affected returns the keys that are known to be uncertain.
func (p *Plan) affected(done replayed) (missing, stale, revived schema.LostKeys) {
	latest := p.latest()
	for _, rec := range p.placeholders {
		latest[rec.key] = nil
	}

	for rec := range p.records() {
		if !rec.garbled || !rec.isPut() {
			continue
		}
		newerThanKept := latest[rec.key] == nil || latest[rec.key].before(rec.position)
		if newerThanKept && p.holes.has(rec.position) {
			p.suspect[rec.key] = true
		}
	}

	var missingNames, staleNames, revivedNames []string
	for id, rec := range latest {
		key := keyID(id)
		switch {
		case key == 0: // not a real key
		case done.keys[key] && !p.suspect[key]: // the replay has written its last state
		case !rec.isPut() && !done.keys[key]:
			if p.suspect[key] {
				missingNames = append(missingNames, p.names[key])
			}
		case p.suspect[key], p.mayBeTorn(rec):
			staleNames = append(staleNames, p.names[key])
		case p.holes.has(rec.position):
			revivedNames = append(revivedNames, p.names[key])
		}
	}
	return lostKeys(missingNames), lostKeys(staleNames), lostKeys(revivedNames)
}

// mayBeTorn reports whether a value that the log does not confirm is in a damaged leaf, or has a sector of zeros. Such a
// sector can also begin within the last value of a leaf.
func (p *Plan) mayBeTorn(rec *record) bool {
	compared := p.ComparedFrom > 0 && rec.main >= p.ComparedFrom
	if rec.logged || compared {
		return false
	}
	return rec.torn || bytes.Contains(rec.stored, zeros[:]) || bytes.HasSuffix(rec.stored, zeros[:8])
}

// lostKeys returns a list of keys. It quotes those that JSON cannot hold.
func lostKeys(names []string) schema.LostKeys {
	keys := schema.LostKeys{Count: len(names), Names: []string{}}
	for _, name := range slices.Sorted(slices.Values(names)) {
		if !utf8.ValidString(name) {
			name = strconv.Quote(name)
		}
		keys.Names = append(keys.Names, name)
	}
	return keys
}

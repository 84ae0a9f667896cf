package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// checkStructure reads the complete db, and returns an error if it is damaged. etcd's own packages check nothing.
func (d *database) checkStructure(ctx context.Context) error {
	f, err := d.open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()

	if err := f.CheckStructure(ctx, nil); err != nil {
		return err
	}
	if !f.HasTrailer() {
		return nil
	}

	_, state, err := f.Digest(ctx)
	if err != nil {
		return err
	}
	return snapshot.TrailerError(d.db, state)
}

// checkLog returns an error if the db contradicts the log of m.
func (d *database) checkLog(ctx context.Context, m *member) error {
	f, err := d.open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()

	for _, piece := range m.pieces {
		compared, err := logcheck.Compare(ctx, f, m.dir.WALDir, repair.Since(piece, m.appliedFrom))
		if err != nil {
			return err
		}
		d.origin.Doubt = cmp.Or(d.origin.Doubt, compared.Doubt)
		if from := compared.From; from > 0 && (d.comparedFrom == 0 || from < d.comparedFrom) {
			d.comparedFrom = from
		}
	}
	return nil
}

// checkDB rejects the member's own db if it is damaged.
func (m *member) checkDB(ctx context.Context) error {
	if m.own.dbErr != nil {
		return m.findSkipped(ctx)
	}

	err := m.compareDB(ctx)
	if !errors.Is(err, snapshot.ErrCorrupt) {
		return err
	}

	if err := m.findSkipped(ctx); err != nil {
		return err
	}
	if m.appliedFrom > 0 {
		err = m.compareDB(ctx)
	}

	if errors.Is(err, snapshot.ErrCorrupt) {
		return m.rejectDB(ctx, err)
	}
	return err
}

// compareDB returns an error if the member's own db contradicts itself or its log.
func (m *member) compareDB(ctx context.Context) error {
	if err := m.own.checkStructure(ctx); err != nil {
		return err
	}

	m.reachedRevision = m.own.lastKey
	m.own.comparedFrom = 0
	if err := m.own.checkLog(ctx, m); err != nil {
		return err
	}

	f, err := m.own.open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()
	return repair.CheckPages(ctx, f, m.firstPiece(), m.own.comparedFrom)
}

// firstPiece returns the piece of the log that continues the db.
func (m *member) firstPiece() *repair.Log {
	first := member{dir: m.dir, walDirs: m.walDirs, log: m.pieces[0], appliedFrom: m.appliedFrom}
	return first.logForRepair()
}

// findSkipped sets m.appliedFrom.
func (m *member) findSkipped(ctx context.Context) (err error) {
	if m.hasPages() {
		m.appliedFrom, err = repair.AppliedFrom(ctx, m.own.db, m.firstPiece())
	}
	return err
}

// hasPages reports whether the member has a db, intact or not.
func (m *member) hasPages() bool {
	return !errors.Is(m.own.dbErr, fs.ErrNotExist) && !errors.Is(m.own.dbErr, snapshot.ErrWrongFile)
}

// rejectDB makes the member's own db unusable. Its consistent index still shows how far the log must reach, so that
// damage in a db never gives a vote to a log that has lost its end.
func (m *member) rejectDB(ctx context.Context, why error) error {
	m.reachedIndex = m.own.applied()
	m.own = database{db: m.own.db, dbErr: why}
	log := m.pieces[0]
	if log.Damage != nil { // without the db, the entries before the damage are needed, too
		var err error
		if log, err = datadir.Survey(ctx, m.dir.WALDir, 0); err != nil {
			return err
		}
	}
	m.resetWithLog(log)
	return nil
}

// checkBorrowed compares the winner's log with the db of another member, if it is to be replayed on one. It rejects
// that db if they contradict each other.
func (e *election) checkBorrowed(ctx context.Context) (rejected bool, err error) {
	w := e.winner
	i := slices.IndexFunc(e.members, func(m *member) bool { return m.own.db == w.db })
	if e.base != nil || i < 0 || e.members[i] == w {
		return false, nil
	}
	if err = w.checkLog(ctx, w); errors.Is(err, snapshot.ErrCorrupt) {
		return true, e.members[i].rejectDB(ctx, err)
	}
	return false, err
}

// compareContents compares the keys of the members' dbs at the last revision that all of them have. This also finds
// damage that is older than the logs. It rejects the dbs that differ from a majority of the compared ones.
func (e *election) compareContents(ctx context.Context) error {
	members, at := e.comparable()
	if len(members) < 2 {
		return nil
	}

	seed := maphash.MakeSeed()
	sums := make([]uint64, len(members))
	var g errgroup.Group
	for i, m := range members {
		g.Go(func() (err error) {
			sums[i], err = m.own.sumAt(ctx, at, seed)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}

	var all, most []string
	groups := map[uint64][]string{}
	for i, m := range members {
		all = append(all, m.Dir)
		groups[sums[i]] = append(groups[sums[i]], m.Dir)
		if len(groups[sums[i]]) > len(most) {
			most = groups[sums[i]]
		}
	}

	if len(most) < safety.Majority(len(all)) {
		e.dispute = fmt.Sprintf("the databases of %s differ at revision %d, and the WALs do not show which one is right: "+
			"add the directory of another member, or give a snapshot as --base", strings.Join(all, ", "), at)
		return nil
	}

	e.equalDBs = len(most)
	for _, m := range members {
		if slices.Contains(most, m.Dir) {
			m.own.confirmed = true
			m.confirmed = m.db == m.own.db
			continue
		}

		why := fmt.Errorf("%.0wat revision %d, %s differs from the databases of %s",
			snapshot.ErrCorrupt, at, m.own.db, strings.Join(most, ", "))
		if err := m.rejectDB(ctx, why); err != nil {
			return err
		}
	}
	return nil
}

// comparable returns the members whose dbs know their keys at a common revision, and the highest such revision. It
// leaves out a db that ends before the compaction of another one.
func (e *election) comparable() (members []*member, at int64) {
	compacted := int64(firstChange)
	for _, m := range e.members {
		compacted = max(compacted, m.own.compacted)
	}
	for _, m := range e.members {
		if m.own.dbErr == nil && m.own.revision >= compacted {
			members = append(members, m)
			if at == 0 || m.own.revision < at {
				at = m.own.revision
			}
		}
	}
	return members, at
}

// firstChange is the revision of the first change in a new cluster.
const firstChange = 2

// sumAt returns a hash of the keys that exist at a revision. Unlike HashKV, it does not depend on the compaction.
func (d *database) sumAt(ctx context.Context, at int64, seed maphash.Seed) (uint64, error) {
	f, err := d.open(ctx)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	view, err := f.Keyspace()
	if err != nil {
		return 0, err
	}

	var sum maphash.Hash
	sum.SetSeed(seed)
	err = view.History(ctx, at, nil, func(c keyspace.Change) error {
		if c.Live {
			maphash.WriteComparable(&sum, [...]int64{c.Mod, c.Create, c.Version, c.Lease})
			maphash.WriteComparable(&sum, [...]uint64{maphash.Bytes(seed, c.Key), maphash.Bytes(seed, c.Value)})
		}
		return nil
	})
	return sum.Sum64(), f.Explain(err)
}

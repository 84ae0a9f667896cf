// Package logcheck compares the database of a member with the part of a log that the database has applied.
//
// A database has no checksums. If a disk loses a write, the page keeps its earlier content, which is often a valid
// page, too. The log has checksums, but it has requests without their results, and an old member has purged its
// beginning. So the package cannot replay it. It applies two rules, which need no earlier state:
//
//   - No change is missing (changes.go). After the last entry that can have given a key or a lease its final state,
//     all entries ran on that state. So none of them may be an entry that would certainly change it.
//   - No value differs (values.go). From the first revision on that the log has provably written, each value in the
//     database is the value of a put. No put has been applied twice (repeated.go).
//
// An entry that etcd may have refused is never certain (refusals.go). The first rule also applies to users and roles
// (auth.go). The records of each key must fit each other, too (history.go). A free page can show that a put
// has succeeded (vanished.go). The marks of a compaction need a request (marks.go). The database of etcd 3.4 can be
// ahead of its consistent index (ahead.go).
package logcheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Result describes a database that does not contradict its log.
type Result struct {
	// From is the revision from which on the values were compared, or 0 if the log provably covers none. Callers treat these
	// values as confirmed, and skip other checks of them.
	From int64
	// Doubt is why the database may lack acknowledged writes, although it is the one that etcd has served; "": none.
	Doubt string
}

// Compare returns an error that wraps [snapshot.ErrCorrupt] if db contradicts the log in walDir, of which log is the
// summary. It needs memory for each key and each record, but not for the values.
//
// If the log lacks the last entry that db has applied, Compare only checks that the records fit each other.
func Compare(ctx context.Context, db *snapshot.File, walDir string, log *datadir.Info) (Result, error) {
	facts, err := db.Facts()
	if err != nil {
		return Result{}, err
	}
	view, err := db.Keyspace()
	if err != nil {
		return Result{}, err
	}

	return Database{
		Name: db.Name(), Facts: facts, AuthIndex: facts.ConsistentIndex,
		Compacted: view.Compacted(), Finished: view.Finished(), Entries: db.Entries,
		Records: func(visit func(schema.Revision, []byte) error) error { return db.Records(ctx, visit) },
		Scan:    func(visit func(schema.Revision, []byte)) error { return scan(ctx, db.Name(), visit) },
	}.Compare(ctx, walDir, log)
}

// Database is the content of a database, which need not be in a file.
type Database struct {
	Name                string
	Facts               snapshot.Facts
	AuthIndex           uint64 // last entry that users and roles contain
	Compacted, Finished int64  // revisions of the last scheduled and the last finished compaction
	Guessed             bool   // a repair has estimated Compacted, or could not recover all records
	Thinned             bool   // a backup has dropped the replaced records up to Compacted, so no entry requests that

	Entries func(visit func(bucket string, k, v []byte) error) error // of all buckets except the key bucket
	Records func(visit func(schema.Revision, []byte) error) error    // in order
	Scan    func(visit func(schema.Revision, []byte)) error          // of the records on all pages, also free ones; may be nil
}

// Compare is like the function [Compare].
func (db Database) Compare(ctx context.Context, walDir string, log *datadir.Info) (Result, error) {
	final, err := readState(db)
	if err != nil {
		return Result{}, err
	}

	var broken error
	if final.broken != nil {
		broken = fmt.Errorf("%.0w%s contradicts itself: %w", snapshot.ErrCorrupt, db.Name, final.broken)
	}
	if _, _, covered := log.Entry(db.Facts.ConsistentIndex); !covered {
		return Result{}, broken
	}

	c := newComparison(final)
	c.thinned = db.Thinned
	if MayBeAhead(db.Facts.Term, db.Facts.ClusterVersion) {
		c.ahead = &lookahead{after: db.AuthIndex}
	}

	if db.Facts.Auth.Enabled {
		if err := read(ctx, walDir, log, db.Facts.ConsistentIndex, c.refusals.addPeriod); err != nil {
			return Result{}, err
		}
	}
	if err := read(ctx, walDir, log, db.Facts.ConsistentIndex, c.add); err != nil {
		return Result{}, err
	}

	c.addReachedLeases()
	result, err := c.check(db, SinceEmpty(log))
	if err != nil {
		return Result{}, fmt.Errorf("%.0w%s contradicts the WAL: %w", snapshot.ErrCorrupt, db.Name, err)
	}

	if broken != nil {
		return Result{}, broken
	}
	return result, c.checkVanished(db, result.From)
}

// check returns the first contradiction between db and the entries that were added.
func (c *comparison) check(db Database, sinceEmpty bool) (Result, error) {
	proven, err := c.checkChanges()
	if err != nil {
		return Result{}, err
	}
	from, err := c.checkValues(proven, sinceEmpty)
	if err != nil {
		return Result{}, err
	}

	if err := c.checkExpiring(); err != nil {
		return Result{}, err
	}
	doubt, err := c.checkRepeated(proven)
	if err != nil {
		return Result{}, err
	}
	if err := c.checkAuth(db.AuthIndex); err != nil {
		return Result{}, err
	}
	if err := c.checkMarks(db, from); err != nil {
		return Result{}, err
	}
	return Result{from, doubt}, nil
}

// SinceEmpty reports whether a log contains every entry since its cluster was created without data. The log
// of a restored cluster also begins at the first entry, but has a raft snapshot before the first request.
func SinceEmpty(log *datadir.Info) bool {
	all, err := log.NormalEntriesAbove(0)
	return err == nil && !slices.ContainsFunc(log.Snapshots, func(snap *walpb.Snapshot) bool {
		later, _ := log.NormalEntriesAbove(snap.GetIndex())
		return snap.GetIndex() > 0 && later == all
	})
}

// read visits the entries of the log. applied is the last entry that the database has applied.
func read(ctx context.Context, walDir string, log *datadir.Info, applied uint64, visit func(entry)) error {
	r, err := datadir.NewReader(walDir)
	if err != nil {
		return err
	}
	defer r.Close()

	var highest uint64
	for ctx.Err() == nil {
		rec, err := r.Next()
		switch {
		case errors.Is(err, datadir.ErrCorrupt) && r.Resume(): // the damage is outside of the entries of log
			continue
		case errors.Is(err, io.EOF), errors.Is(err, datadir.ErrCorrupt):
			return nil
		case err != nil:
			return err
		case rec.Entry == nil, rec.Entry.GetIndex() < log.FirstIndex:
			continue
		}

		index := rec.Entry.GetIndex()
		// --force-new-cluster can overwrite entries that the database has applied, and etcd then skips the new ones.
		e := entry{index: index, term: rec.Entry.GetTerm(), later: index > applied, certain: index > highest && log.Stands(rec.Entry)}
		highest = max(highest, index)
		if rec.Entry.GetType() != raftpb.EntryNormal {
			continue
		}

		// An entry that cannot be decoded has changed nothing. A replay reports it.
		e.request, _ = datadir.DecodeRequest(rec.Entry.Data)
		if e.request != nil {
			visit(e)
		}
	}
	return ctx.Err()
}

package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/server/v3/storage/wal/walpb"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Reach is how far a member has got, according to all pages of its database. etcd only stores committed entries there, so
// a free page counts like one in use.
type Reach struct {
	Revision  int64  // highest revision that the member has written
	Highest   int64  // highest revision on any page; above Revision if that page may have come with a snapshot
	BeyondLog string // describes a page that shows that the log has lost entries; "": there is none

	changes int64 // number of entries after the tree that can create a revision; only set if a page is ahead of the tree
}

// ReadReach scans the database at path, which may be damaged. applied and revision are those of its tree, or 0 if
// that is damaged.
func ReadReach(ctx context.Context, path string, log *Log, applied uint64, revision int64) (Reach, error) {
	reach := Reach{Revision: revision, Highest: revision}
	err := probe(path, func(r *Remains, f *file) error {
		if !r.hasLaterPage(ctx, f, applied, revision) && f.rootBeyond(log) == nil {
			return ctx.Err()
		}

		if err := r.load(ctx, f, log); err != nil {
			return err
		}

		written, highest := r.highestWritten()
		reach = Reach{Revision: max(revision, written), Highest: max(revision, highest), changes: r.log.changesIn(applied, r.log.last)}
		if written > max(revision, r.log.limit()) {
			reach.BeyondLog = beyondLog(written)
		} else if at := f.rootBeyond(log); at != nil && revision > 0 {
			reach.BeyondLog = fmt.Sprintf("its WAL ends at entry %d, but a page of its db is from entry %d", r.log.last, at.index)
		}
		return nil
	})
	return reach, err
}

func beyondLog(revision int64) string {
	return fmt.Sprintf("its WAL does not lead to revision %d, which a page of its db has", revision)
}

// ErrShortLog is returned if the pages of an intact database show writes that its log lacks.
var ErrShortLog = errors.New("the WAL has lost its end")

// checkReach returns ErrShortLog if the log ends before the intact database at path, or before any of its pages.
func checkReach(ctx context.Context, path string, log *Log, applied uint64, revision int64) error {
	if applied > log.Info.LastIndex {
		return fmt.Errorf("%.0w%s", ErrShortLog, uncompared(log.Info.LastIndex, applied))
	}
	reach, err := ReadReach(ctx, path, log, applied, revision)
	switch {
	case err != nil:
		return err
	case reach.BeyondLog != "":
		return fmt.Errorf("%.0w%s", ErrShortLog, reach.BeyondLog)
	case reach.Revision > revision+reach.changes:
		return fmt.Errorf("%.0w%s", ErrShortLog, beyondLog(reach.Revision))
	}
	return nil
}

// limit returns a revision that the log cannot exceed.
func (s *summary) limit() int64 {
	switch {
	case len(s.anchors) > 0:
		return s.highest()
	case s.puts.entry != nil && logcheck.SinceEmpty(s.Info): // puts is only set if all entries can be decoded
		return 1 + s.changesIn(0, s.last)
	}
	return maxRevision
}

// highestWritten returns the highest revision in the leaves that the member has written, and in all leaves.
//
// etcd copies the free pages into a snapshot while later commits reuse them. So a database that began as a snapshot can
// have leaves with revisions that this member never had. After a restore, a leaf only counts if it continues a write of the
// log. After a snapshot from the leader, even such a leaf may be the leader's.
func (r *Remains) highestWritten() (written, highest int64) {
	last, _ := r.log.anchorBefore(maxRevision, r.log.last)
	written = last.revision
	for _, n := range r.nodes() {
		for _, rec := range n.records {
			if n.intact && rec.key != 0 { // a restore raises the revision with a record that has no key
				highest = max(highest, rec.main)
			}
		}
	}

	switch {
	case beginsWithTransfer(r.log.Info):
	case beginsWithRestore(r.log.Info):
		for f, n := range r.nodes() {
			written = max(written, r.log.continuedTo(f.directLeaves(n)))
		}
	default:
		written = max(written, highest)
	}
	return written, max(written, highest)
}

// continuedTo returns the last revision that follows an anchor in the leaves without a gap, or 0.
func (s *summary) continuedTo(leaves []leaf) (revision int64) {
	for _, l := range leaves {
		for _, rec := range l.records {
			a, _ := s.anchorBefore(rec.main+1, s.last)
			isAnchor := rec.logged && a.revision == rec.main
			follows := revision > 0 && rec.main == revision+1 && !rec.torn
			if isAnchor || follows {
				revision = rec.main
			}
		}
	}
	return revision
}

// rootBeyond returns a free root that has applied entries after the end of the log, or nil. A database that began as a
// snapshot has roots with the indexes of another log, so these do not count.
func (f *file) rootBeyond(log *Log) *root {
	current := slices.IndexFunc(f.roots, func(at *root) bool { return at.current })
	if current < 0 || beginsWithRestore(log.Info) || beginsWithTransfer(log.Info) {
		return nil
	}
	s := summary{Log: log}
	for _, at := range f.roots {
		later := at.index > log.Info.LastIndex && at.compacted >= f.roots[current].compacted && at.term >= f.roots[current].term
		if later && !at.current && !at.indexSplit && s.owns(at) {
			return at
		}
	}
	return nil
}

// beginsWithRestore reports whether a log reaches back to a restore. etcdutl writes an entry for each member. Our restore
// only writes a raft snapshot, in a term that no leader has.
func beginsWithRestore(log *datadir.Info) bool {
	if log.FirstIndex <= 1 {
		return !logcheck.SinceEmpty(log)
	}
	return slices.ContainsFunc(log.Snapshots, func(snap *walpb.Snapshot) bool {
		return snap.GetIndex()+1 == log.FirstIndex && snap.GetTerm() == datadir.InitialTerm
	})
}

// beginsWithTransfer reports whether a log may begin with a snapshot from the leader.
func beginsWithTransfer(log *datadir.Info) bool {
	if log.FirstIndex <= 1 || beginsWithRestore(log) {
		return false
	}
	return slices.ContainsFunc(log.Snapshots, func(snap *walpb.Snapshot) bool {
		alone := len(snap.GetConfState().GetVoters())+len(snap.GetConfState().GetLearners()) == 1
		return snap.GetIndex()+1 == log.FirstIndex && !alone
	})
}

package repair

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// probe calls read with the database at path, without scanning it.
func probe(path string, read func(*Remains, *file) error) error {
	return boltfile.ReadPages(path, func(pages *boltfile.Pages) error {
		return read(New(), &file{Pages: pages, nodes: make([]*node, pages.Count())})
	})
}

// HasKeys reports whether any page of the database at path has a key. The file may be missing.
func HasKeys(ctx context.Context, path string) (found bool, err error) {
	err = probe(path, func(r *Remains, f *file) error {
		for id := uint64(0); id < f.Count() && !found && ctx.Err() == nil; id++ {
			r.addPage(f, id)
			found = f.nodes[id] != nil && f.nodes[id].records != nil
		}
		return ctx.Err()
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return found, err
}

// CheckDir checks the data of a stopped member as a salvage does before it replays the log. An error wraps
// [snapshot.ErrCorrupt] if the database is damaged. It returns another error if the log ends too early to confirm the
// database. walDir is "" if the log is in dir.
func CheckDir(ctx context.Context, dir, walDir string) error {
	return logcheck.CheckDir(ctx, dir, walDir, func(db *snapshot.File, walDir string, info *datadir.Info) error {
		if err := CheckOwner(db.Name(), info.MemberID); err != nil {
			return err
		}

		log := readableLog(walDir, info)
		if err := checkNotRestored(ctx, db, log); err != nil {
			return err
		}

		err := checkWith(ctx, db, log)
		if !errors.Is(err, snapshot.ErrCorrupt) {
			return err
		}

		applied, _ := AppliedFrom(ctx, db.Name(), log) // if the time is up, the contradiction stands
		if applied == 0 {
			return err
		}
		return checkWith(ctx, db, readableLog(walDir, Since(info, applied)))
	})
}

// checkNotRestored returns [Origin.Restored].
func checkNotRestored(ctx context.Context, db *snapshot.File, log *Log) error {
	facts, err := db.Facts()
	if err != nil {
		return err
	}
	origin, err := ReadOrigin(ctx, db.Name(), log, facts.ConsistentIndex)
	if err != nil {
		return err
	}
	return origin.Restored
}

// checkWith compares a database whose structure is intact with a log that has no damage.
func checkWith(ctx context.Context, db *snapshot.File, log *Log) error {
	compared, err := logcheck.Compare(ctx, db, log.Dir, log.Info)
	if err != nil {
		return err
	}
	if err := CheckPages(ctx, db, log, compared.From); err != nil {
		return err
	}

	facts, err := db.Facts()
	if err != nil {
		return err
	}
	view, err := db.Keyspace()
	if err != nil {
		return err
	}
	return checkReach(ctx, db.Name(), log, facts.ConsistentIndex, view.Revision())
}

// CheckPages returns an error that wraps [snapshot.ErrCorrupt] if a database that agrees with its log is damaged anyway. The log has
// confirmed the values from the revision comparedFrom on; 0 means none.
func CheckPages(ctx context.Context, db *snapshot.File, log *Log, comparedFrom int64) error {
	facts, err := db.Facts()
	if err != nil {
		return err
	}
	view, err := db.Keyspace()
	if err != nil {
		return err
	}

	if err := checkLastCommit(db.Name()); err != nil {
		return err
	}
	if err := checkObjects(ctx, db, comparedFrom); err != nil {
		return err
	}
	return checkEnd(ctx, db.Name(), log, facts.ConsistentIndex, view.LastKey(), view.Compacted())
}

func readableLog(dir string, info *datadir.Info) *Log {
	log := &Log{Dir: dir, Info: info}
	log.Each = log.readAll
	return log
}

// readAll is Each for a log without damage.
func (l *Log) readAll(ctx context.Context, visit func(uint64, *pb.InternalRaftRequest)) error {
	r, err := datadir.NewReader(l.Dir)
	if err != nil {
		return err
	}
	defer r.Close()

	for next := l.Info.FirstIndex; next <= l.Info.LastIndex && ctx.Err() == nil; {
		record, err := r.Next()
		if err != nil {
			return err
		}
		if e := record.Entry; e != nil && e.GetIndex() == next && l.Info.Stands(e) {
			if request, err := datadir.DecodeRequest(e.GetData()); err == nil && e.GetType() == raftpb.EntryNormal {
				visit(next, request)
			}
			next++
		}
	}
	return ctx.Err()
}

// checkEnd compares the end of a database with the pages outside of its tree. It returns an error that wraps
// [snapshot.ErrCorrupt] if they show more than an unfinished commit can leave.
func checkEnd(ctx context.Context, path string, log *Log, applied uint64, lastKey, compacted int64) error {
	if err := checkWitnessed(ctx, path, log); err != nil {
		return err
	}

	return probe(path, func(r *Remains, f *file) error {
		if applied <= log.Info.LastIndex && !r.hasLaterPage(ctx, f, applied, lastKey) {
			return ctx.Err()
		}

		if err := r.load(ctx, f, log); err != nil {
			return err
		}

		if r.doubtfulIndex() != 0 {
			return fmt.Errorf("%.0w%s: %s", snapshot.ErrCorrupt, path, indexDoubt)
		}
		// Right after a compaction, nothing else distinguishes lost keys from deleted ones.
		if a, _ := r.log.anchorBefore(maxRevision, applied); a.revision > lastKey && a.revision >= compacted {
			return fmt.Errorf("%.0w%s lacks revision %d, which entry %d has written", snapshot.ErrCorrupt, path, a.revision, a.index)
		}
		if u, found := r.seenAfter(max(lastKey, compacted), applied); found {
			return fmt.Errorf("%.0w%s lacks revision %d, which a page has, and entry %d expects", snapshot.ErrCorrupt, path, u.expected, u.index)
		}

		// Later commits may have reused the pages of a stale root.
		later := slices.DeleteFunc(slices.Clone(f.roots), func(at *root) bool {
			return at.index <= applied || at.compacted < compacted || !r.log.continues(at)
		})
		if beginsWithTransfer(log.Info) && f.commitsInOrder(applied) { // the leader has committed while it sent its free pages
			later = nil
		}

		// An unfinished commit leaves one later root at most, whose tree does not end before the current one.
		laterEndsEarly := len(later) == 1 && r.endsBefore(later[0], lastKey)
		if len(later) > 1 || laterEndsEarly {
			return fmt.Errorf("%.0w%s has a stale root page, and %d later ones", snapshot.ErrCorrupt, path, len(later))
		}

		// A single later root may be an unfinished commit. Then its writes are not in the tree.
		if len(later) == 1 {
			if a, _ := r.log.anchorBefore(lastKey+1, later[0].index); a.index > applied && a.revision > compacted {
				return fmt.Errorf("%.0w%s has a stale root page: it is at entry %d, but has a write of entry %d", snapshot.ErrCorrupt, path, applied, a.index)
			}
		}

		if applied > log.Info.LastIndex && r.lacksRecords(f, lastKey, compacted) {
			return fmt.Errorf("%.0w%s has lost records, as its other pages or the WAL show", snapshot.ErrCorrupt, path)
		}
		return ctx.Err()
	})
}

// seenAfter returns an update up to the entry applied whose client has read a write of the log above a revision. That write
// precedes the update, even if it is no anchor, like a put with ignore_value.
func (r *Remains) seenAfter(revision int64, applied uint64) (u update, found bool) {
	written := map[update]bool{}
	for rec := range r.records() {
		if rec.main > revision && rec.isPut() && !r.isUnlogged(rec) {
			written[update{key: rec.key, expected: rec.main}] = true
		}
	}
	for _, u := range r.log.updates {
		if u.index <= applied && written[update{key: u.key, expected: u.expected}] {
			return u, true
		}
	}
	return update{}, false
}

// addPages scans all pages of a probed file, until ctx ends.
func (r *Remains) addPages(ctx context.Context, f *file) {
	r.files = []*file{f}
	f.roots = nil
	for id := uint64(0); id < f.Count() && ctx.Err() == nil; id++ {
		r.addPage(f, id)
	}
}

// load scans all pages of a probed file, and reads the log.
func (r *Remains) load(ctx context.Context, f *file, log *Log) error {
	r.addPages(ctx, f)
	if err := r.ReadLog(ctx, log); errors.As(err, new(*fs.PathError)) { // an invalid entry only matters to a replay
		return err
	}
	return ctx.Err()
}

// lacksRecords reports whether the current tree has a hole, or ends before another page. It is for a database that is
// ahead of its log, where no replay adds the records of such a page.
func (r *Remains) lacksRecords(f *file, lastKey, compacted int64) bool {
	if seen := r.highestSeen(); seen > lastKey && seen >= compacted {
		return true
	}
	return slices.ContainsFunc(f.roots, func(at *root) bool { return at.current && !r.follow(at).whole() })
}

// endsBefore reports whether the tree of a root is whole, and lacks a revision above its compaction.
func (r *Remains) endsBefore(at *root, revision int64) bool {
	t := r.follow(at)
	return t.whole() && max(t.holes[0].from.main, at.compacted) < revision
}

// hasLaterPage reports whether a leaf ends after a revision, or a root may be after an entry. Free pages can have the roots
// from before a restore, with any index. So they do not count if the two meta pages lead to roots in the right order.
func (r *Remains) hasLaterPage(ctx context.Context, f *file, index uint64, revision int64) bool {
	for id := uint64(0); id < f.Count() && ctx.Err() == nil; id++ {
		if n := f.Node(id); looksLikeRoot(n) {
			r.addRoot(f, id)
		} else if n.Intact && !n.Branch {
			if last, _ := schema.ParseRevision(n.Elements[len(n.Elements)-1].Key); last.Main > revision {
				return true
			}
		}
	}
	return !f.commitsInOrder(index) && slices.ContainsFunc(f.roots, func(at *root) bool { return at.index > index })
}

// commitsInOrder reports whether the root of the older meta page has applied no entry after index, which is the
// consistent index of the current root.
func (f *file) commitsInOrder(index uint64) bool {
	if f.isSnapshot() {
		return true
	}
	return slices.ContainsFunc(f.roots, func(at *root) bool { return at.txID > 0 && !at.current && at.index <= index })
}

// isSnapshot reports whether both meta pages have the same root, so that nothing was committed since the file was written.
func (f *file) isSnapshot() bool { return len(f.Metas) == 2 && f.Metas[0].Root == f.Metas[1].Root }

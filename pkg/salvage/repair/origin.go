package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// A restore sets the consistent index back to the first entries, and can give the members their old IDs. So a restored
// database seems to fit any log that still has its beginning, and package logcheck has no applied write to compare.
// This file finds such a database next to a log that was not written for it.

// fewWrites is the number of applied writes from which on package logcheck can tie a database to its log.
const fewWrites = 4

// hasBeginning reports whether the log reaches back to the creation or the restore of its cluster.
func (l *Log) hasBeginning() bool { return l.Info.FirstIndex <= 1 || beginsWithRestore(l.Info) }

// Writes returns the entries that may put or delete keys, in order.
func (l *Log) Writes(ctx context.Context) (entries []uint64, err error) {
	err = l.Each(ctx, func(index uint64, r *pb.InternalRaftRequest) {
		if len(datadir.Operations(r)) > 0 {
			entries = append(entries, index)
		}
	})
	return entries, err
}

// Origin describes whether a database was written together with a log. The zero value means that nothing contradicts that.
type Origin struct {
	// Restored wraps [snapshot.ErrCorrupt] if the database has writes of entries after its index, which a replay would repeat.
	Restored error
	// Repeats is set if the database seems to have such writes. Clients may also have sent them again.
	Repeats bool
	// Doubt is a reason why the database may have another history than the log.
	Doubt string
	// Foreign is set if the log began without keys, and the database is neither a state of that log nor the one that etcd left.
	Foreign bool
	// Unrelated is set if the database is ahead of the log, and has none of its writes.
	Unrelated bool
	// MayShift is set if only a replay shows whether the revisions fit those that clients have seen: see [ShiftDoubt].
	MayShift bool
	// Restarted is set if a new term has begun after the first write of the log, so that etcd may have applied it to another database.
	Restarted bool
}

// DoubtKeys notes that the database has other keys than the whole log writes.
func (o *Origin) DoubtKeys() { o.Doubt = mayBeReplaced + "the WAL alone leads to other keys" }

// ReadOrigin compares the database at path, whose consistent index is applied, with the beginning of a log.
func ReadOrigin(ctx context.Context, path string, log *Log, applied uint64) (origin Origin, err error) {
	if !log.hasBeginning() {
		return origin, nil
	}

	writes, err := log.Writes(ctx)
	if errors.As(err, new(*fs.PathError)) {
		return origin, err
	}
	if err != nil { // an invalid entry only matters to a replay
		return origin, ctx.Err()
	}
	if len(writes) == 0 {
		return origin, ctx.Err()
	}

	appliedWrites, _ := slices.BinarySearch(writes, applied+1)
	tied := appliedWrites >= fewWrites && applied <= log.Info.LastIndex
	restarted := log.restartsAfter(writes[0])
	if tied && !restarted {
		return origin, nil
	}

	err = probe(path, func(r *Remains, f *file) error {
		f.name = path
		if err := r.load(ctx, f, log); err != nil {
			return err
		}
		if i := slices.IndexFunc(f.roots, func(at *root) bool { return at.current }); i >= 0 {
			origin = r.origin(f.roots[i])
		}
		return nil
	})

	if usedSince := tied && !log.restartsAfter(writes[len(writes)-1]); usedSince {
		origin = Origin{MayShift: origin.MayShift} // logcheck finds the other signs
	}
	origin.Restarted = restarted
	return origin, err
}

// restartsAfter reports whether a new term begins after an entry, as it does at each start of a single member.
func (l *Log) restartsAfter(index uint64) bool {
	term, _ := l.Info.TermOf(index)
	return term < l.Info.LastTerm
}

// Loss returns the report for a result at a revision, if there is a doubt. Otherwise it returns nil.
func (o Origin) Loss(revision int64) *schema.Loss {
	if o.Doubt == "" {
		return nil
	}
	loss := newLoss(revision)
	loss.StaleBefore = maxSafeRevision // any key may be wrong
	loss.Doubts = []string{o.Doubt}
	return loss
}

// origin is [ReadOrigin] for a root.
func (r *Remains) origin(at *root) Origin {
	log := &r.log
	if log.Log == nil || at.file == nil || !log.hasBeginning() || len(log.writes) == 0 {
		return Origin{}
	}

	records := r.puts(at)
	last, anchored := log.lastAnchorIn(records)

	repeats := anchored && last.index > at.index
	appliedNone := log.writes[0] > at.index
	beganEmpty := logcheck.SinceEmpty(log.Info)
	replaced := log.Info.SnapshotIndex > at.index // etcd commits its database before it writes a raft snapshot
	allLogged := len(records) > 0 && !slices.ContainsFunc(records, r.isUnlogged)

	restored := repeats && (replaced || log.isConditional(last.index))
	if beganEmpty { // etcd may also have begun the log next to a database, whose older keys the log lacks
		restored = allLogged && (repeats || appliedNone)
	}

	switch {
	case restored:
		err := fmt.Errorf("%.0w%s is at entry %d, but has writes of later entries: it may be from a restore of a snapshot",
			snapshot.ErrCorrupt, at.file.name, at.index)
		return Origin{Restored: err, Repeats: true, Doubt: "the database has writes of entries after its index, as after a restore"}
	case repeats:
		return Origin{Repeats: true, MayShift: true, Doubt: mayBeReplaced + "it already has the values of later entries"}
	case at.index > log.last:
		return Origin{Unrelated: !slices.ContainsFunc(records, func(rec *record) bool { return rec.logged })}
	case appliedNone && beganEmpty && len(records) > 0:
		return Origin{Doubt: mayBeReplaced + "it has keys, but the WAL begins without any", Foreign: replaced}
	case appliedNone && !beganEmpty && replaced:
		return Origin{Doubt: mayBeReplaced + "it has none of its writes, and is older than its raft snapshot"}
	case appliedNone, log.restartsAfter(log.writes[0]): // etcd may have applied the log at a start
		return Origin{MayShift: len(records) > 0 && r.expectsShifted(log.last, nil)}
	}
	return Origin{}
}

// puts returns the puts in the tree of a root, in order.
func (r *Remains) puts(at *root) []*record {
	unstored := *at // follow stores the tree, in which more records may still become holes
	return slices.DeleteFunc(slices.Clone(r.follow(&unstored).records), func(rec *record) bool { return !rec.isPut() })
}

// isUnlogged reports whether a record is a put that no entry can have written.
func (r *Remains) isUnlogged(rec *record) bool {
	return rec.isPut() && !rec.logged && !r.log.puts.keepsValue[rec.key]
}

// lastAnchorIn returns the newest anchor among sorted records.
func (s *summary) lastAnchorIn(records []*record) (a anchor, found bool) {
	for _, rec := range slices.Backward(records) {
		if a, found = s.anchorAt(rec.main); found && rec.logged {
			return a, true
		}
	}
	return anchor{}, false
}

// anchorAt returns the anchor with a revision.
func (s *summary) anchorAt(revision int64) (a anchor, found bool) {
	a, found = s.anchorBefore(revision+1, s.last)
	return a, found && a.revision == revision
}

// update is a put that only runs if its key has a certain revision.
type update struct {
	index    uint64 // of its entry
	key      keyID
	expected int64 // 0: the key must not exist
}

// isConditional reports whether an entry has an update. A client does not send such an entry again after a restore.
func (s *summary) isConditional(index uint64) bool {
	_, found := slices.BinarySearchFunc(s.updates, index, func(u update, index uint64) int { return cmp.Compare(u.index, index) })
	return found
}

// mayBeReplaced begins each doubt about the origin of a database.
const mayBeReplaced = "the database may have been replaced, and have another history than the WAL: "

// shiftDoubt describes the finding of expectsShifted.
const shiftDoubt = mayBeReplaced + "the last updates expect revisions that their keys never had"

// expectsShifted reports whether the updates up to an entry, or those of an earlier term, end with several that expect
// revisions which their keys have neither on any page nor in replayed. If a log is applied to another database than its
// own, its writes get other revisions than those that clients have seen.
func (r *Remains) expectsShifted(upTo uint64, replayed map[position]change) bool {
	logged := map[update]bool{} // by each revision of each key
	for rec := range r.records() {
		u := update{key: rec.key, expected: rec.main}
		logged[u] = logged[u] || rec.logged
	}

	for at, c := range replayed {
		logged[update{key: c.key, expected: at.main}] = true
	}

	missed := map[int64]bool{}
	var lastTerm uint64
	for _, u := range r.log.updates {
		term, _ := r.log.Info.TermOf(u.index)
		if term > lastTerm && len(missed) >= minUnreached { // after a restart, clients read the shifted revisions
			return true
		}
		lastTerm = term

		byLog, had := logged[update{key: u.key, expected: u.expected}]
		switch {
		case u.index > upTo:
		case byLog:
			clear(missed)
		case !had && u.expected > r.log.compacted: // a compaction removes earlier revisions
			missed[u.expected] = true
		}
	}
	return len(missed) >= minUnreached
}

// ShiftDoubt returns a doubt if the revisions in the result of a replay up to an entry differ from those that clients have seen.
// Otherwise it returns "". path is that result.
func ShiftDoubt(ctx context.Context, path string, log *Log, upTo uint64) (doubt string, err error) {
	err = probe(path, func(r *Remains, f *file) error {
		if err := r.load(ctx, f, log); err != nil {
			return err
		}
		if r.expectsShifted(upTo, nil) {
			doubt = shiftDoubt
		}
		return nil
	})
	return doubt, err
}

// undoRaise removes the raised revision from each database that was restored from a snapshot of the log's own history.
// The later entries expect the revisions from before that restore.
func (r *Remains) undoRaise() {
	for _, f := range r.files {
		i := slices.IndexFunc(f.roots, func(at *root) bool { return at.current })
		if i < 0 {
			continue
		}
		last, anchored := r.log.lastAnchorIn(r.puts(f.roots[i]))
		if !anchored || last.index <= f.roots[i].index {
			continue
		}
		for _, n := range f.nodes {
			if n != nil && n.records != nil {
				f.dropRaise(n, last)
			}
		}
	}
}

// dropRaise removes the last record of a leaf if it only raises the revision above an anchor. It also lowers the marks of the
// compaction that the restore has set to that revision.
func (f *file) dropRaise(n *node, below anchor) {
	end := len(n.records) - 1
	raise := n.records[end]
	if end == 0 || raise.key != 0 || raise.main <= below.revision {
		return
	}
	n.records = n.records[:end]
	for _, at := range f.roots {
		if at.compacted == raise.main {
			at.compacted = below.revision
			at.finished = min(at.finished, below.revision)
		}
	}
}

// LastWrite returns the last entry of a log that has provably written a record of the database at path, or 0.
func LastWrite(ctx context.Context, path string, log *Log) (index uint64, err error) {
	err = probe(path, func(r *Remains, f *file) error {
		if err := r.load(ctx, f, log); err != nil {
			return err
		}
		last, _ := r.log.anchorBefore(maxRevision, r.log.last)
		index = last.index
		return nil
	})
	return index, err
}

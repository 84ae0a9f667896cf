package repair

import (
	"context"
	"hash/maphash"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// A record is a put or a deletion in the database, and a hole is a range of revisions whose records are lost. The log may
// still have the requests that wrote them. But it has neither their revisions nor their results, so etcd's code cannot
// apply them. This file estimates a range of revisions for each entry, and makes up records for the changes that may be
// in a hole. A key whose state rests on such a guess is suspect: the report lists it as stale or missing.

// guesser tracks the last record of each key while it reads the log.
type guesser struct {
	*Plan
	state       []*record      // last record of each key, by keyID; nil: it has none
	madeUp      map[keyID]bool // keys whose last record is made up
	sortedNames []string       // of all keys; nil: not needed yet
	end         int64          // highest revision that a made-up record may get
	added       int64          // number of made-up records
}

// guessedSub is the first sub-revision of made-up records. No transaction has that many changes, so they cannot collide
// with real records.
const guessedSub = 1 << 40

// guessFromLog adds made-up records to p.kept, which is meant to be the state after the entry p.keysAt. If mayLackChanges
// is set, it adds the lost changes of the entries up to that one. The later entries will be replayed, so it only adds the
// lost records that their conditions need.
func (p *Plan) guessFromLog(ctx context.Context, mayLackChanges bool) error {
	g := guesser{Plan: p, state: p.latest(), madeUp: map[keyID]bool{}, end: maxRevision - 1}
	if !p.final { // a higher revision would shift all revisions of the replay
		g.end = p.revision()
	}

	err := p.log.Each(ctx, func(index uint64, r *pb.InternalRaftRequest) {
		switch {
		case index <= p.keysAt && mayLackChanges:
			g.apply(datadir.Operations(r), p.revisionsOf(index))
		case index > p.keysAt && index <= p.to:
			g.satisfyConditions(r.Txn)
		}
	})

	g.dropRevoked()
	var added []*record
	for key := range g.madeUp {
		added = append(added, g.state[key])
	}
	p.kept = sorted(p.kept, added)
	return err
}

// revisionsOf returns the revisions that an entry can have created.
func (r *Remains) revisionsOf(index uint64) span {
	in := r.log.revisionsOf(index)
	if r.exact != nil { // a replay has shown at which revision the log ends
		afterLog := r.exact.tree.holes[0] // its only hole
		in.to.main = min(in.to.main, afterLog.from.main)
	}
	return in
}

// key returns the number of a key, and makes room for its state.
func (g *guesser) key(name []byte) keyID {
	id := g.id(name)
	if int(id) == len(g.state) {
		g.state = append(g.state, nil)
	}
	return id
}

// modified returns the revision of the last change of a key, or 0. For a guessed change, it is the lowest possible one.
func (g *guesser) modified(key keyID) int64 {
	if g.state[key] == nil {
		return 0
	}
	return g.state[key].main
}

// mayLackChange reports whether the state of a key may lack a change that was made at one of the revisions.
func (g *guesser) mayLackChange(key keyID, revisions span) bool {
	if g.madeUp[key] { // the state is from an earlier entry
		return true
	}
	later := revisions // a change before the last record does not matter
	later.from.main = max(later.from.main, g.modified(key)+1)
	if g.holes.find(later) >= 0 {
		return true
	}
	// A record within a hole is from an unreachable leaf or an older snapshot. A compaction may have removed the later
	// deletion of its key, and that leaves no hole.
	last := g.state[key]
	adopted := last != nil && g.holes.has(last.position)
	return adopted && later.from.main <= g.root.compacted && later.from.before(later.to)
}

// apply makes up records for the operations of an entry that the state may lack. The entry ran at one of the revisions.
func (g *guesser) apply(ops []*pb.RequestOp, revisions span) {
	for _, op := range ops {
		switch {
		case op.GetRequestPut() != nil:
			g.applyPut(op.GetRequestPut(), revisions)
		case op.GetRequestDeleteRange() != nil:
			for _, key := range g.keysOf(op.GetRequestDeleteRange()) {
				if g.state[key].isPut() && g.mayLackChange(key, revisions) {
					g.addDeletion(key, revisions.from.main)
				}
			}
		case op.GetRequestTxn() != nil:
			g.applyTxn(op.GetRequestTxn(), revisions)
		}
	}
}

// applyTxn applies the success branch of a transaction if all conditions have probably held. Otherwise it applies neither
// branch, and distrusts both.
func (g *guesser) applyTxn(txn *pb.TxnRequest, revisions span) {
	for _, c := range txn.Compare {
		expected := datadir.ExpectedRevision([]*pb.Compare{c}, c.Key)
		if !g.probablyHad(g.key(c.Key), expected, revisions) {
			g.distrust(slices.Concat(txn.Success, txn.Failure), revisions)
			return
		}
		revisions.from.main = max(revisions.from.main, expected+1) // the transaction follows the change that it expects
	}
	g.apply(txn.Success, revisions)
}

// probablyHad reports whether a key probably had the revision that a condition expects, when its transaction ran at one of
// the revisions.
func (g *guesser) probablyHad(key keyID, expected int64, revisions span) bool {
	switch {
	case expected < 0: // the condition tests something else, such as the value
		return false
	case expected >= revisions.to.main: // that revision did not exist yet
		return false
	case expected == 0: // the key must not exist
		return !g.state[key].isPut()
	}
	// The client has read the revision that it expects, so a revision above the state belongs to a lost record.
	return expected >= g.modified(key)
}

// distrust marks each key as suspect that the operations change, and whose state may lack that change.
func (g *guesser) distrust(ops []*pb.RequestOp, revisions span) {
	datadir.EachOperation(ops, nil, func(op *pb.RequestOp, _ []*pb.Compare) {
		var keys []keyID
		if put := op.GetRequestPut(); put != nil {
			keys = []keyID{g.key(put.Key)}
		} else if del := op.GetRequestDeleteRange(); del != nil {
			keys = g.keysOf(del)
		}
		for _, key := range keys {
			if g.mayLackChange(key, revisions) {
				g.suspect[key] = true
			}
		}
	})
}

// applyPut makes up a record for a put that the state may lack, unless the key already has that value and lease.
func (g *guesser) applyPut(put *pb.PutRequest, revisions span) {
	key := g.key(put.Key)
	if key == 0 || !g.mayLackChange(key, revisions) { // 0 is the empty key, which etcd refuses
		return
	}
	old := g.state[key]
	if !old.isPut() && (put.IgnoreValue || put.IgnoreLease) { // the put has failed, or the part that it keeps is lost
		g.suspect[key] = true
		return
	}

	kv := &mvccpb.KeyValue{Value: put.Value, Lease: put.Lease}
	if put.IgnoreValue {
		kv.Value = old.keyValue().Value
	}
	if put.IgnoreLease {
		kv.Lease = old.lease
	}

	unchanged := old.isPut() && old.value == maphash.Bytes(g.seed, kv.Value) && old.lease == kv.Lease
	if !unchanged {
		g.addValue(key, revisions.from.main, kv)
	}
}

// keysOf returns the known keys in the range of a deletion.
func (g *guesser) keysOf(del *pb.DeleteRangeRequest) (keys []keyID) {
	if len(del.RangeEnd) == 0 {
		return []keyID{g.key(del.Key)}
	}

	if g.sortedNames == nil {
		g.sortedNames = slices.Sorted(slices.Values(g.names))
	}

	from, _ := slices.BinarySearch(g.sortedNames, string(del.Key))
	for _, name := range g.sortedNames[from:] {
		if end := string(del.RangeEnd); end != datadir.ToEnd && name >= end {
			break
		}
		if key := g.keys[name]; g.state[key].isPut() {
			keys = append(keys, key)
		}
	}
	return keys
}

// addValue makes up a put, as close to a revision as possible. kv has the value and the lease.
func (g *guesser) addValue(key keyID, revision int64, kv *mvccpb.KeyValue) {
	at := g.allotPosition(key, revision)
	kv.ModRevision = at.main
	kv.CreateRevision = at.main
	kv.Version = 1
	if g.state[key].isPut() {
		old := g.state[key].keyValue()
		kv.CreateRevision = old.Create
		kv.Version = old.Version + 1
	}
	g.suspect[key] = true
	g.store(&record{position: at, key: key}, kv)
}

// addDeletion makes up a deletion, as close to a revision as possible. If that revision is above the last
// record, the key is provably deleted, and the report does not list it as missing.
func (g *guesser) addDeletion(key keyID, revision int64) {
	g.suspect[key] = revision <= g.modified(key)
	at := g.allotPosition(key, revision)
	g.store(&record{position: at, key: key, deletion: true}, &mvccpb.KeyValue{})
}

// allotPosition reserves a position after the last record of a key, as close to a revision as possible, but not
// above g.end.
func (g *guesser) allotPosition(key keyID, revision int64) position {
	const firstWrite = 2 // an empty etcd is at revision 1
	earliest := max(revision, g.modified(key)+1, firstWrite)
	g.added++
	return position{main: min(earliest, g.end), sub: guessedSub + g.added}
}

// store gives a made-up record the content kv, and makes it the last record of its key.
func (g *guesser) store(rec *record, kv *mvccpb.KeyValue) {
	kv.Key = []byte(g.names[rec.key])
	rec.stored, _ = proto.Marshal(kv) // this message has no invalid values
	rec.value = maphash.Bytes(g.seed, kv.Value)
	rec.lease = kv.Lease
	g.state[rec.key] = rec
	g.madeUp[rec.key] = true
}

// satisfyConditions gives keys the lost revisions that a transaction of the replay expects. Otherwise it would fail, all
// later revisions would shift, and later transactions would fail, too. txn may be nil.
//
// A key keeps its last known value. If it has none, it gets an empty placeholder, which is removed after the replay.
func (g *guesser) satisfyConditions(txn *pb.TxnRequest) {
	for _, c := range txn.GetCompare() {
		key := g.key(c.Key)
		expected := datadir.ExpectedRevision([]*pb.Compare{c}, c.Key)
		lost := g.holes.find(span{position{main: expected}, position{main: expected + 1}}) >= 0
		if key == 0 || !lost || expected <= g.modified(key) {
			continue
		}

		if old := g.state[key]; old.isPut() && !slices.Contains(g.placeholders, old) {
			g.addValue(key, expected, &mvccpb.KeyValue{Value: old.keyValue().Value, Lease: old.lease})
			continue
		}
		g.addValue(key, expected, &mvccpb.KeyValue{})
		g.placeholders = append(g.placeholders, g.state[key])
	}
}

// dropRevoked deletes each key whose lease is revoked as of the entry keysAt, if the record of that deletion may be lost.
func (g *guesser) dropRevoked() {
	for _, rec := range g.state {
		if !rec.isPut() || g.log.leases[rec.lease] == nil {
			continue
		}

		lease := g.log.leases[rec.lease]
		n := lease.upTo(g.keysAt)
		if n == 0 {
			continue
		}

		last := lease.events[n-1] // a grant or a revocation
		if !last.grants && g.mayLackChange(rec.key, g.revisionsOf(last.index)) {
			g.addDeletion(rec.key, 0) // without a revision, so that the key is reported as missing
		}
	}
}

package repair

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/internal/db/logentry"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// guess returns a plan whose result is partial. Unless it is final, it leaves as much as possible to the replay, which
// knows all of etcd's rules.
func (r *Remains) guess(ctx context.Context, roots []*root, to uint64, final bool) (*Plan, error) {
	p := r.leastDoubtful(roots, to)
	fillers := roots
	if r.exact != nil {
		fillers = append([]*root{r.exact}, roots...)
	}
	t := r.filled(p.root, fillers)
	p.guessed = true
	p.kept = t.records
	p.holes = t.holes
	p.adoptOrphans()
	if final || !p.cutForReplay() {
		p.final = true
		p.keysAt = max(to, p.root.index)
	}
	p.setLeases()
	err := p.compare(ctx)
	if errors.Is(err, snapshot.ErrCorrupt) {
		p.doubt("%v", err)
	} else if err != nil {
		return nil, err
	}
	p.unconfirmed = err != nil || t.stale || r.lacksLogFor(p.root)
	if r.log.Log != nil && len(p.holes) > 0 {
		if err := p.guessFromLog(ctx, err != nil || p.final || p.keysAt > r.log.last); err != nil {
			return nil, err
		}
	}
	p.rewind()
	return p, nil
}

// lacksLogFor reports whether nothing can show that the last commits of a root have reached the disk. A snapshot has no commits.
func (r *Remains) lacksLogFor(at *root) bool {
	if r.log.Log != nil {
		return r.log.endsBefore(at)
	}
	return at.file == nil || !at.file.isSnapshot()
}

// leastDoubtful returns a plan for the root whose small buckets are in the best state.
func (r *Remains) leastDoubtful(roots []*root, to uint64) (best *Plan) {
	for _, at := range roots {
		p := r.newPlan(roots, at, to)
		if best == nil || len(p.doubts) < len(best.doubts) && at.compacted == best.root.compacted {
			best = p
		}
	}
	if best != nil {
		return best
	}
	none := root{compacted: r.lastGap()}
	if older := r.olderRoot(); older != nil {
		none.file = older.file
		none.headers = older.headers
		if !r.precedesLog(older) {
			none.index = older.index
			none.term = older.term
		}
	}
	none.finished = none.compacted
	none.tree = &tree{holes: spans{everything()}, cutShort: true}
	return r.newPlan(roots, &none, to)
}

// lastGap returns the highest revision whose compaction a leaf shows, or the log if the leaves reach that far.
func (r *Remains) lastGap() (compacted int64) {
	for _, n := range r.nodes() {
		for i := 1; n.intact && i < len(n.records); i++ {
			if n.records[i].main > n.records[i-1].main+1 {
				compacted = max(compacted, n.records[i].main-1)
			}
		}
	}
	if r.log.compacted <= r.highestSeen() {
		return max(compacted, r.log.compacted)
	}
	return compacted
}

// cutForReplay cuts before the first hole that the log can fill, or else at the end of the root's tree.
func (p *Plan) cutForReplay() bool {
	limit := p.root.index
	if !p.log.continues(p.root) {
		limit = p.to
	}
	for _, hole := range p.holes {
		a, found := p.log.anchorBefore(hole.from.main, limit)
		replayable := found && a.index >= p.log.first && a.revision >= p.root.compacted
		if replayable && p.root.index <= p.to && !p.holes.has(position{main: a.revision}) {
			p.cut(a)
			return true
		}
	}
	return (p.log.continues(p.root) || p.root.current && p.root.index >= p.to) && p.cutAtEnd(p.follow(p.root))
}

// guesser follows the keys through the entries whose records are lost. etcd's code cannot do that, because it needs the
// exact revisions.
type guesser struct {
	*Plan
	state   []*record // by key
	changed map[keyID]bool
	sorted  []string // names of the keys; nil: not needed yet
	end     int64    // highest revision that a record may get
	added   int64    // number of new records
}

// guessedSub is the first sub-revision of new records. No transaction has that many changes.
const guessedSub = 1 << 40

// guessFromLog adds the changes that the log has in the holes, if lacks is set. It also adds placeholders for the lost
// records that the replay expects.
func (p *Plan) guessFromLog(ctx context.Context, lacks bool) error {
	g := guesser{Plan: p, state: p.latest(), changed: map[keyID]bool{}, end: maxRevision - 1}
	if !p.final {
		g.end = p.revision()
	}
	err := p.log.Each(ctx, func(index uint64, r *pb.InternalRaftRequest) {
		if index <= p.keysAt && lacks {
			g.apply(logentry.Operations(r), p.revisionsOf(index))
		} else if index > p.keysAt && index <= p.to {
			g.expect(r.Txn)
		}
	})
	g.dropRevoked()
	var added []*record
	for key := range g.changed {
		added = append(added, g.state[key])
	}
	p.kept = sorted(p.kept, added)
	return err
}

// revisionsOf returns the revisions that an entry can have created.
func (r *Remains) revisionsOf(index uint64) span {
	in := r.log.revisionsOf(index)
	if r.exact != nil {
		in.to.main = min(in.to.main, r.exact.tree.holes[0].from.main)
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

// open reports whether a change of a key, at a revision in a range, would be missing in its state.
func (g *guesser) open(key keyID, in span) bool {
	in.from.main = max(in.from.main, g.modified(key)+1)
	adopted := g.state[key] != nil && g.holes.has(g.state[key].position) && in.from.main <= g.root.compacted
	return g.changed[key] || g.holes.find(in) >= 0 || adopted && in.from.before(in.to)
}

// apply applies the operations of an entry whose revision is in a range.
func (g *guesser) apply(ops []*pb.RequestOp, in span) {
	for _, op := range ops {
		switch put, del := op.GetRequestPut(), op.GetRequestDeleteRange(); {
		case put != nil:
			g.put(put, in)
		case del != nil:
			for _, key := range g.keysOf(del) {
				if g.state[key].isPut() && g.open(key, in) {
					g.set(key, in.from.main, nil)
				}
			}
		case op.GetRequestTxn() != nil:
			g.txn(op.GetRequestTxn(), in)
		}
	}
}

// txn applies a transaction that only expects revisions of keys. A client has read the revision that it expects, so a
// revision above the state belongs to a lost record. The keys of other transactions become suspect.
func (g *guesser) txn(txn *pb.TxnRequest, in span) {
	for _, c := range txn.Compare {
		key := g.key(c.Key)
		switch expected := logentry.ExpectedRevision([]*pb.Compare{c}, c.Key); {
		case expected < 0, expected >= in.to.main,
			expected == 0 && g.state[key].isPut(), expected > 0 && expected < g.modified(key):
			g.distrust(slices.Concat(txn.Success, txn.Failure), in)
			return
		default:
			in.from.main = max(in.from.main, expected+1)
		}
	}
	g.apply(txn.Success, in)
}

// distrust marks the keys whose changes by these operations would be lost.
func (g *guesser) distrust(ops []*pb.RequestOp, in span) {
	logentry.EachOperation(ops, nil, func(op *pb.RequestOp, _ []*pb.Compare) {
		var keys []keyID
		if put := op.GetRequestPut(); put != nil {
			keys = []keyID{g.key(put.Key)}
		} else if del := op.GetRequestDeleteRange(); del != nil {
			keys = g.keysOf(del)
		}
		for _, key := range keys {
			if g.open(key, in) {
				g.suspect[key] = true
			}
		}
	})
}

func (g *guesser) put(put *pb.PutRequest, in span) {
	key := g.key(put.Key)
	old := g.state[key]
	if key == 0 || !g.open(key, in) {
		return
	}
	kv := &mvccpb.KeyValue{Value: put.Value, Lease: put.Lease}
	if !old.isPut() && (put.IgnoreValue || put.IgnoreLease) {
		g.suspect[key] = true
		return
	}
	if put.IgnoreValue {
		kv.Value = old.keyValue().Value
	}
	if put.IgnoreLease {
		kv.Lease = old.lease
	}
	if !old.isPut() || old.value != maphash.Bytes(g.seed, kv.Value) || old.lease != kv.Lease {
		g.set(key, in.from.main, kv)
	}
}

// keysOf returns the known keys in the range of a deletion.
func (g *guesser) keysOf(del *pb.DeleteRangeRequest) (keys []keyID) {
	if len(del.RangeEnd) == 0 {
		return []keyID{g.key(del.Key)}
	}
	if g.sorted == nil {
		g.sorted = slices.Sorted(slices.Values(g.names))
	}
	from, _ := slices.BinarySearch(g.sorted, string(del.Key))
	for _, name := range g.sorted[from:] {
		if end := string(del.RangeEnd); end != logentry.ToEnd && name >= end {
			break
		}
		if key := g.keys[name]; g.state[key].isPut() {
			keys = append(keys, key)
		}
	}
	return keys
}

// set gives a key a new record, at a revision or as soon after it as possible. kv has its value and lease; nil deletes it.
func (g *guesser) set(key keyID, revision int64, kv *mvccpb.KeyValue) {
	g.added++
	provenDeletion := kv == nil && revision > g.modified(key) // such a key is not missing
	revision = min(max(revision, g.modified(key)+1, 2), g.end)
	rec := &record{position: position{revision, guessedSub + g.added}, key: key, deletion: kv == nil}
	if rec.deletion {
		kv = &mvccpb.KeyValue{}
	} else if kv.CreateRevision, kv.ModRevision, kv.Version = revision, revision, 1; g.state[key].isPut() {
		old := g.state[key].keyValue()
		kv.CreateRevision = old.Create
		kv.Version = old.Version + 1
	}
	kv.Key = []byte(g.names[key])
	rec.stored, _ = proto.Marshal(kv) // this message has no invalid values
	rec.value = maphash.Bytes(g.seed, kv.Value)
	rec.lease = kv.Lease
	g.state[key] = rec
	g.changed[key] = true
	g.suspect[key] = !provenDeletion
}

// expect gives keys the lost revisions that a transaction of the replay expects. Otherwise it would fail, all later
// revisions would shift, and later transactions would fail, too. txn may be nil.
func (g *guesser) expect(txn *pb.TxnRequest) {
	for _, c := range txn.GetCompare() {
		key := g.key(c.Key)
		expected := logentry.ExpectedRevision([]*pb.Compare{c}, c.Key)
		lost := g.holes.find(span{position{main: expected}, position{main: expected + 1}}) >= 0
		if key == 0 || !lost || expected <= g.modified(key) {
			continue
		}
		if old := g.state[key]; old.isPut() && !slices.Contains(g.placeholders, old) {
			g.set(key, expected, &mvccpb.KeyValue{Value: old.keyValue().Value, Lease: old.lease})
			continue
		}
		g.set(key, expected, &mvccpb.KeyValue{})
		g.placeholders = append(g.placeholders, g.state[key])
	}
}

// dropRevoked deletes the keys whose leases the log has revoked.
func (g *guesser) dropRevoked() {
	for key, rec := range g.state {
		if !rec.isPut() || g.log.leases[rec.lease] == nil {
			continue
		}
		l := g.log.leases[rec.lease]
		if n := l.upTo(g.keysAt); n > 0 && !l.events[n-1].grants && g.open(rec.key, g.revisionsOf(l.events[n-1].index)) {
			g.set(keyID(key), 0, nil)
		}
	}
}

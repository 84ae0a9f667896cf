package archiver

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// history is a revision of an etcd, with all revisions before it. It never changes: each new revision is a
// new history, and a restored etcd continues an earlier one.
type history struct {
	before   *history
	revision int64
	at       time.Time
	records  []archive.Record
	live     map[string]*mvccpb.KeyValue
}

func beginning(at time.Time) *history {
	return &history{revision: 1, at: at, live: map[string]*mvccpb.KeyValue{}}
}

// name returns the same text for all histories that lead to the same state.
func (h *history) name() string { return fmt.Sprint(h.revision, " ", state(h.live)) }

// state returns all keys and values as text.
func state(live map[string]*mvccpb.KeyValue) string {
	var b strings.Builder
	for _, key := range slices.Sorted(maps.Keys(live)) {
		kv := live[key]
		fmt.Fprintf(&b, "%s=%s %d %d %d; ", key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version)
	}
	return b.String()
}

// write returns the history after a transaction. pairs are keys and values; an empty value deletes the key.
// lease is the ID of the lease for all written keys, or 0.
func (h *history) write(at time.Time, lease int64, pairs ...string) *history {
	next := &history{before: h, revision: h.revision + 1, at: at, live: maps.Clone(h.live)}
	for i := 0; i < len(pairs); i += 2 {
		key, old := pairs[i], next.live[pairs[i]]
		kv := &mvccpb.KeyValue{Key: []byte(key)}
		if pairs[i+1] == "" {
			if old == nil {
				continue
			}
			delete(next.live, key)
		} else {
			kv.Value, kv.ModRevision, kv.CreateRevision, kv.Version = []byte(pairs[i+1]), next.revision, next.revision, 1
			kv.Lease = lease
			if old != nil {
				kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
			}
			next.live[key] = kv
		}
		value, err := proto.Marshal(kv)
		if err != nil {
			panic(err)
		}
		next.records = append(next.records, archive.Record{Value: value, Delete: pairs[i+1] == ""})
	}
	if next.records == nil { // there was nothing to delete
		return h
	}
	return next
}

// earlier returns the history at an earlier revision.
func (h *history) earlier(revision int64) *history {
	for h.revision > revision {
		h = h.before
	}
	return h
}

// after returns the revisions after a given one.
func (h *history) after(revision int64) (steps []*history) {
	for ; h.revision > revision; h = h.before {
		steps = append(steps, h)
	}
	slices.Reverse(steps)
	return steps
}

// through returns the revision as a proxy with a namespace delivers it.
func (h *history) through(prefix string) transaction {
	t := transaction{revision: h.revision}
	for _, r := range h.records {
		kv := &mvccpb.KeyValue{}
		err := proto.Unmarshal(r.Value, kv)
		key, below := bytes.CutPrefix(kv.Key, []byte(prefix))
		if !below {
			continue
		}
		kv.Key = key
		value, again := proto.Marshal(kv)
		if err := errors.Join(err, again); err != nil {
			panic(err)
		}
		t.records = append(t.records, archive.Record{Value: value, Delete: r.Delete})
		if kv.Lease != 0 {
			t.leases = append(t.leases, kv.Lease)
		}
	}
	return t
}

// raised returns the history with a higher revision, as after a restore.
func (h *history) raised(at time.Time, by int64) *history {
	return &history{before: h, revision: h.revision + by, at: at, live: h.live}
}

// attached returns the keys with a lease, each followed by an empty value.
func (h *history) attached(lease int64) (pairs []string) {
	for _, key := range slices.Sorted(maps.Keys(h.live)) {
		if h.live[key].Lease == lease {
			pairs = append(pairs, key, "")
		}
	}
	return pairs
}

// simulatedEtcd is a cluster.
type simulatedEtcd struct {
	world         *world
	name          string
	id            int
	index         int64 // last index of its Raft log
	term          int
	began         int64 // revision at which the Raft log began
	compacted     int64
	now           *history
	users         uint64          // revision of users and roles
	leases        map[int64]int64 // TTLs in seconds, by ID
	watches       []*simulatedWatch
	disconnects   int // how often all connections have ended
	noQuorumUntil time.Time
}

type simulatedWatch struct {
	ctx   context.Context
	by    *simulatedArchiver
	after int64
}

// save writes the database of a member with this history.
func (e *simulatedEtcd) save(h *history, file string) error {
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		keys, err := tx.CreateBucket([]byte(schema.KeyBucket))
		if err != nil {
			return err
		}
		meta, err := tx.CreateBucket([]byte(schema.MetaBucket))
		if err != nil {
			return err
		}
		auth, err := tx.CreateBucket([]byte(schema.AuthBucket))
		if err != nil {
			return err
		}
		if err := auth.Put([]byte(schema.AuthRevisionKey), binary.BigEndian.AppendUint64(nil, e.users)); err != nil {
			return err
		}
		granted, err := tx.CreateBucket([]byte(schema.LeaseBucket))
		if err != nil {
			return err
		}
		for id, seconds := range e.leases {
			l := schema.Lease{ID: id, TTL: seconds}
			if err := granted.Put(l.Key(), l.Value()); err != nil {
				return err
			}
		}
		if e.compacted > 1 {
			old := h.earlier(e.compacted)
			for _, kv := range slices.SortedFunc(maps.Values(old.live), func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) }) {
				value, err := proto.Marshal(kv)
				if err == nil {
					err = keys.Put(schema.Revision{Main: kv.ModRevision, Sub: int64(e.sub(old, kv))}.Key(), value)
				}
				if err != nil {
					return err
				}
			}
			mark := schema.Revision{Main: e.compacted}.Key()
			if err := errors.Join(meta.Put([]byte(schema.ScheduledCompactKey), mark), meta.Put([]byte(schema.FinishedCompactKey), mark)); err != nil {
				return err
			}
		}
		for _, step := range h.after(max(e.compacted, 1)) {
			for i, r := range step.records {
				if err := keys.Put(schema.Revision{Main: step.revision, Sub: int64(i), Tombstone: r.Delete}.Key(), r.Value); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return errors.Join(err, db.Close())
}

// sub returns the index of a key's last change within its transaction.
func (e *simulatedEtcd) sub(h *history, kv *mvccpb.KeyValue) int {
	return slices.IndexFunc(h.earlier(kv.ModRevision).records, func(r archive.Record) bool {
		var other mvccpb.KeyValue
		return proto.Unmarshal(r.Value, &other) == nil && bytes.Equal(other.Key, kv.Key)
	})
}

// setState changes the state of the cluster.
func (e *simulatedEtcd) setState(h *history) {
	e.now = h
	if e == e.world.etcds[0] {
		name := h.name()
		e.world.had[name] = append(e.world.had[name], h)
		e.world.past = append(e.world.past, pastState{e.world.now, h})
	}
}

// compact compacts the cluster: often up to the last archived or recorded revision, or the one before or
// after it.
func (e *simulatedEtcd) compact() {
	random := e.world.random
	to := e.now.revision - int64(random.IntN(60))
	if random.IntN(2) == 0 {
		ends := []int64{e.now.revision, e.world.archived}
		for _, a := range e.world.running {
			ends = append(ends, a.at.Revision)
		}
		to = ends[random.IntN(len(ends))] + int64(random.IntN(3)) - 1
	}
	if to > e.compacted && to <= e.now.revision {
		e.world.logf("%s compacts up to %d", e.name, to)
		e.compacted = to
	}
}

// lease returns the ID of one of two leases, or 0. It grants the lease if necessary. Sometimes it revokes the
// lease, and grants it again with another TTL.
func (e *simulatedEtcd) lease() int64 {
	id, random := int64(e.world.random.IntN(8)), e.world.random
	if id == 0 || id > 2 {
		return 0
	}
	if e.leases[id] == 0 || random.IntN(4) == 0 {
		e.index += 2
		e.setState(e.now.write(e.world.now, 0, e.now.attached(id)...))
		e.leases[id] = 1000 + int64(e.world.steps)
	}
	return id
}

// reachable reports whether the cluster answers a request.
func (e *simulatedEtcd) reachable() bool {
	return !e.noQuorumUntil.After(e.world.now) && e.world.random.IntN(10) > 0
}

// deliver sends some or all new revisions to the watches.
func (e *simulatedEtcd) deliver() {
	for _, w := range slices.Clone(e.watches) {
		if w.ctx.Err() != nil || w.by.asleep.After(e.world.now) {
			continue
		}
		if w.after < e.compacted {
			e.end(w, &compactedError{e.compacted})
			continue
		}
		for _, step := range e.now.after(w.after) {
			if w.ctx.Err() != nil || e.world.random.IntN(20) == 0 {
				break
			}
			w.after = step.revision
			if t := step.through(w.by.served); t.records != nil {
				e.world.runAs(w.by, func() { w.by.receive(w.by.ctx, t) })
			}
		}
	}
	e.watches = slices.DeleteFunc(e.watches, func(w *simulatedWatch) bool { return w.ctx.Err() != nil })
}

// end ends a watch. Its archiver notices this a little later.
func (e *simulatedEtcd) end(w *simulatedWatch, err error) {
	e.watches = slices.DeleteFunc(e.watches, func(other *simulatedWatch) bool { return other == w })
	e.world.later(w.by, func() {
		if w.ctx.Err() == nil {
			w.by.feed.stop()
			w.by.handle(w.by.ctx, ending(err))
		}
	})
}

// disconnect ends all connections to the cluster. A proxy continues the watches of its clients.
func (e *simulatedEtcd) disconnect() {
	e.disconnects++
	for _, w := range slices.Clone(e.watches) {
		if w.by.proxied {
			w.by.since = e.disconnects
			continue
		}
		e.end(w, errUnreachable)
	}
}

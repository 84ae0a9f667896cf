package repair

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Log is the log that is replayed.
type Log struct {
	Dir  string
	Info *datadir.Info
	// Each visits the requests of all valid entries, in order.
	Each func(ctx context.Context, visit func(index uint64, r *pb.InternalRaftRequest)) error
	// Longer also has the entries from before those that etcd has skipped, see [AppliedFrom]. They prove nothing, but a guess
	// can take lost keys from them. It is nil if etcd has skipped none.
	Longer *Log
}

// summary contains the facts about the log that a repair needs.
type summary struct {
	*Log               // nil: there is none
	first, last uint64 // entries

	anchors  []anchor // in order
	changes  []uint64 // entries that can change keys or leases, in order
	writes   []uint64 // entries that can put or delete keys, in order
	updates  []update // in order
	rules    []rule   // in order
	leases   map[int64]*leaseLog
	puts     puts
	settings map[property][]setting

	lastByUser uint64 // last entry that can change keys or leases, and is not from root

	alarms, switchesAuth bool  // an entry raises or ends an alarm; turns authentication on or off
	compacted            int64 // revision of the last compaction that was requested
	expected             int64 // highest revision that a transaction expects of a key
}

// anchor is a revision with the entry that has created it.
type anchor struct {
	revision int64
	index    uint64
}

// rule is an entry that can change which requests etcd refuses.
type rule struct {
	index        uint64
	authRevision uint64 // when it was proposed; 0: not known
	alarm        bool   // false: it concerns users, roles or the authentication
}

// write is a key with the hash of a value.
type write struct {
	key   keyID
	value uint64
}

// puts contains the puts in all branches of all entries.
type puts struct {
	entry      map[write]uint64 // 0: several entries have it, or a client may have sent it before the log began
	keepsValue map[keyID]bool   // a put has ignore_value
}

// ReadLog reads the log, and compares the records with it. Call it after all databases were added.
func (r *Remains) ReadLog(ctx context.Context, log *Log) error {
	if err := r.summarize(ctx, log); err != nil {
		return err
	}
	r.findGarbled(r.log.puts)
	return nil
}

// summarize sets r.log.
func (r *Remains) summarize(ctx context.Context, log *Log) error {
	r.log = summary{Log: log, first: log.Info.FirstIndex, last: log.Info.LastIndex, leases: map[int64]*leaseLog{}}
	r.log.settings = map[property][]setting{}

	all := puts{map[write]uint64{}, map[keyID]bool{}}
	err := log.Each(ctx, func(index uint64, req *pb.InternalRaftRequest) {
		r.log.add(index, req)
		r.log.addSetting(index, req)
		datadir.EachOperation(datadir.Operations(req), nil, func(op *pb.RequestOp, conditions []*pb.Compare) {
			if put := op.GetRequestPut(); put != nil {
				r.addPut(all, index, put, datadir.ExpectedRevision(conditions, put.Key), req.Txn)
			}
		})
	})
	if err != nil {
		return err
	}

	for rec := range r.records() {
		_, rec.logged = all.entry[write{rec.key, rec.value}]
	}

	r.log.puts = all
	r.findAnchors(all)
	return nil
}

func (s *summary) add(index uint64, r *pb.InternalRaftRequest) {
	switch {
	case r.Compaction != nil:
		s.compacted = r.Compaction.Revision
	case changesKeys(r):
		s.changes = append(s.changes, index)
		if len(datadir.Operations(r)) > 0 {
			s.writes = append(s.writes, index)
		}
		s.addLease(index, r)
		if r.Header.GetUsername() != "root" {
			s.lastByUser = index
		}
	case r.Alarm.GetAction() != pb.AlarmRequest_GET:
		s.alarms = true
		s.rules = append(s.rules, rule{index: index, alarm: true})
	case datadir.ChangesAuth(r):
		s.switchesAuth = s.switchesAuth || r.AuthEnable != nil || r.AuthDisable != nil
		s.rules = append(s.rules, rule{index: index, authRevision: r.Header.GetAuthRevision()})
	}
}

// changesKeys reports whether a request concerns keys, their history or leases. r may be nil.
func changesKeys(r *pb.InternalRaftRequest) bool {
	if r == nil {
		return false
	}
	keys := r.Put != nil || r.DeleteRange != nil || r.Txn != nil
	leases := r.LeaseGrant != nil || r.LeaseRevoke != nil || r.LeaseCheckpoint != nil
	return keys || leases || r.Compaction != nil
}

// addPut adds a put that runs if its key has the revision expected. txn is its request, or nil.
func (r *Remains) addPut(all puts, index uint64, put *pb.PutRequest, expected int64, txn *pb.TxnRequest) {
	w := write{r.id(put.Key), maphash.Bytes(r.seed, put.Value)}
	if l := r.log.lease(put.Lease); len(l.events) == 0 {
		l.usedBefore = index
		if txn == nil {
			l.putBefore = index
		}
	}

	if expected < maxRevision {
		r.log.expected = max(r.log.expected, expected)
	}
	if expected >= 0 && expected < maxRevision {
		r.log.updates = append(r.log.updates, update{index, w.key, expected})
	}

	// Many clients try to create the same key at each start. An object of Kubernetes gets a new UID each time.
	unique := len(txn.GetCompare()) == 0 || expected > 0 || schema.IsObject(put.Value)
	_, repeated := all.entry[w]
	switch {
	case put.IgnoreValue:
		all.keepsValue[w.key] = true
	case repeated, !unique:
		all.entry[w] = 0
	default:
		all.entry[w] = index
	}
}

// minAnchors is the number of anchors that must fit each other. A single one can be a request that a client has
// repeated just when the log began.
const minAnchors = 2

// uniqueWrites returns the values that occur in exactly one entry, and in exactly one revision, the newest first.
func (r *Remains) uniqueWrites(all puts) (found []anchor) {
	revisions := map[uint64]int64{} // by entry; 0: several
	for rec := range r.records() {
		if index := all.entry[write{rec.key, rec.value}]; index != 0 && rec.isPut() && !all.keepsValue[rec.key] {
			if other, seen := revisions[index]; seen && other != rec.main {
				revisions[index] = 0
			} else {
				revisions[index] = rec.main
			}
		}
	}

	for index, revision := range revisions {
		if revision != 0 {
			found = append(found, anchor{revision, index})
		}
	}

	slices.SortFunc(found, func(a, b anchor) int {
		return cmp.Or(cmp.Compare(b.revision, a.revision), cmp.Compare(a.index, b.index))
	})
	return found
}

// findAnchors finds the unique writes that fit each other.
func (r *Remains) findAnchors(all puts) {
	var fitting []anchor
	for _, a := range r.uniqueWrites(all) {
		if n := len(fitting); n == 0 || r.log.leads(a, fitting[n-1]) {
			fitting = append(fitting, a)
		}
	}
	slices.Reverse(fitting)
	if len(fitting) >= minAnchors {
		r.log.anchors = fitting
	}
}

// leads reports whether the log can lead from one anchor to a later one. An entry creates one revision at most.
func (s *summary) leads(from, to anchor) bool {
	return from.revision < to.revision && to.revision-from.revision <= s.changesIn(from.index, to.index)
}

// changesIn returns the number of entries after one entry, up to another one, that can change keys or leases.
func (s *summary) changesIn(after, to uint64) int64 {
	from, _ := slices.BinarySearch(s.changes, after+1)
	end, _ := slices.BinarySearch(s.changes, to+1)
	return int64(max(0, end-from))
}

// findGarbled marks the records in the log's range of revisions that no entry can have written. A deletion has no value to
// compare, so it is garbled if neither the log nor any page has a put of its key.
func (r *Remains) findGarbled(all puts) {
	if len(r.log.anchors) == 0 {
		return
	}

	written := make([]bool, len(r.names))
	for w := range all.entry {
		written[w.key] = true
	}
	for rec := range r.records() {
		written[rec.key] = written[rec.key] || !rec.deletion
	}

	from := r.log.anchors[0].revision
	to := r.log.highest()
	ahead := slices.ContainsFunc(r.files, func(f *file) bool { return f.index > r.log.last })
	if ahead || r.highestSeen() > to { // entries that the log has lost may have written the revisions after the last anchor
		to = r.log.anchors[len(r.log.anchors)-1].revision
	}

	for rec := range r.records() {
		if rec.main < from || rec.main > to {
			continue
		}
		if rec.deletion {
			rec.garbled = !written[rec.key]
		} else {
			rec.garbled = rec.isPut() && !rec.logged && !all.keepsValue[rec.key]
		}
	}
}

// highest returns the highest revision that the log can have created. It needs anchors.
func (s *summary) highest() int64 {
	last := s.anchors[len(s.anchors)-1]
	return last.revision + s.changesIn(last.index, s.last)
}

// anchorBefore returns the last anchor below a revision whose entry is not after index.
func (s *summary) anchorBefore(revision int64, index uint64) (a anchor, found bool) {
	n := sort.Search(len(s.anchors), func(i int) bool { return s.anchors[i].revision >= revision || s.anchors[i].index > index })
	if n == 0 {
		return anchor{}, false
	}
	return s.anchors[n-1], true
}

// revisionsOf returns the revisions that an entry can have created.
func (s *summary) revisionsOf(index uint64) span {
	in := everything()
	n, is := slices.BinarySearchFunc(s.anchors, index, func(a anchor, index uint64) int { return cmp.Compare(a.index, index) })
	if is {
		return span{position{main: s.anchors[n].revision}, position{main: s.anchors[n].revision + 1}}
	}

	if n < len(s.anchors) {
		in.from.main = max(0, s.anchors[n].revision-s.changesIn(index, s.anchors[n].index))
		in.to.main = s.anchors[n].revision
	}
	if n > 0 {
		in.from.main = max(in.from.main, s.anchors[n-1].revision+1)
		in.to.main = min(in.to.main, s.anchors[n-1].revision+s.changesIn(s.anchors[n-1].index, index)+1)
	}
	return in
}

// continues reports whether the log has all entries after a root.
func (s *summary) continues(at *root) bool {
	if s.Log == nil || at.file == nil {
		return false
	}
	return s.Info.Continues(at.index) && at.index <= s.last && s.owns(at)
}

// owns reports whether a root may belong to the cluster of the log.
func (s *summary) owns(at *root) bool {
	if s.Log == nil {
		return true
	}
	members, whole := at.bucket(schema.MembersBucket)
	return !whole || len(members) == 0 || members[schema.MemberKey(s.Info.MemberID)] != nil
}

package logcheck

import (
	"cmp"
	"hash/maphash"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// state is the content of the database: the final state, after all applied entries.
type state struct {
	keys       map[string]*key  // also keys that only the log names
	leases     map[int64]*lease // also leases that only the log names
	compacted  int64
	finished   int64 // revision of the last compaction that has ended
	lastRecord int64 // revision
	refusals   refusals
	seed       maphash.Seed

	previous schema.Revision // of the last record that was added
	broken   error           // the first record that does not fit the history of its key
}

// key is a key with its history. A compaction only removes the beginning of a history.
type key struct {
	subject
	name    string
	records []record   // oldest first; none: the key never existed, or its deletion is compacted
	puts    []position // of the entries that have written the key, whatever its state was

	removable bool // an entry may have deleted it, or given it a lease
	inherits  bool // a put has ignore_value or ignore_lease
}

// record is a change of a key.
type record struct {
	revision, create, version, lease int64

	value    uint64 // hash
	size     int32  // of the value, in bytes
	deletion bool

	claimed   bool // a transaction fits this record, apart from the bytes of the value
	witnessed bool // a transaction fits this record exactly, and a client would not send it twice
}

type lease struct {
	subject
	exists  bool
	used    bool     // an existing key has it
	granted position // last entry so far that has granted it, unless etcd has refused it; 0: none, or a revocation followed
	revoked position // last entry that may have revoked it
	emptied *demand  // last entry after which no key had this lease
}

func readState(db Database) (*state, error) {
	s := &state{
		keys: map[string]*key{}, leases: map[int64]*lease{},
		compacted: db.Compacted, finished: db.Finished, refusals: newRefusals(db.Facts), seed: maphash.MakeSeed(),
	}

	if err := db.Entries(s.addEntry); err != nil {
		return nil, err
	}
	if err := db.Records(s.addRecord); err != nil {
		return nil, err
	}

	for _, k := range s.keys {
		if id := k.last().lease; id != 0 {
			s.lease(id).used = true
		}
	}
	return s, nil
}

// addEntry adds an entry of any bucket except the key bucket.
func (s *state) addEntry(bucket string, k, v []byte) error {
	if bucket != schema.LeaseBucket {
		return s.refusals.addEntry(bucket, k, v)
	}
	l, err := schema.ParseLease(k, v)
	s.lease(l.ID).exists = true
	return err
}

func (s *state) addRecord(rev schema.Revision, stored []byte) error {
	s.lastRecord = rev.Main
	kv, err := schema.ParseKeyValue(stored)
	if err != nil {
		return err
	}
	if len(kv.Key) == 0 { // a restore raises the revision with a record that has no key
		return nil
	}

	k := s.key(kv.Key)
	if s.broken == nil {
		s.broken = s.checkHistory(k, rev, kv.Version)
	}

	k.records = append(k.records, record{
		revision: rev.Main, create: kv.Create, version: kv.Version, lease: kv.Lease,
		value: s.hash(kv.Value), size: int32(len(kv.Value)), deletion: rev.Tombstone,
	})
	return nil
}

func (s *state) hash(value []byte) uint64 { return maphash.Bytes(s.seed, value) }

// key returns the key with this name. It adds one that is not known yet.
func (s *state) key(name []byte) *key {
	k := s.keys[string(name)]
	if k == nil {
		k = &key{name: string(name)}
		s.keys[k.name] = k
	}
	return k
}

// lease returns the lease with this ID. It adds one that is not known yet.
func (s *state) lease(id int64) *lease {
	if s.leases[id] == nil {
		s.leases[id] = &lease{}
	}
	return s.leases[id]
}

// last returns the last record of the key. Without records, it returns a deletion at revision 0.
func (k *key) last() record {
	if len(k.records) == 0 {
		return record{deletion: true}
	}
	return k.records[len(k.records)-1]
}

func (k *key) exists() bool { return !k.last().deletion }

// evaluate returns the result of a condition in the final state. known is false for a range of keys, and for the order
// of two values.
func (s *state) evaluate(c *pb.Compare) (holds, known bool) {
	if len(c.RangeEnd) > 0 {
		return false, false
	}

	k := s.key(c.Key)
	var r record // etcd compares zeros if the key does not exist
	if k.exists() {
		r = k.last()
	}

	var order int
	switch c.Target {
	case pb.Compare_VALUE:
		if !k.exists() {
			return false, true
		}
		if c.Result != pb.Compare_EQUAL && c.Result != pb.Compare_NOT_EQUAL {
			return false, false
		}
		order = cmp.Compare(r.value, s.hash(c.GetValue()))
	case pb.Compare_CREATE:
		order = cmp.Compare(r.create, c.GetCreateRevision())
	case pb.Compare_MOD:
		order = cmp.Compare(r.revision, c.GetModRevision())
	case pb.Compare_VERSION:
		order = cmp.Compare(r.version, c.GetVersion())
	case pb.Compare_LEASE:
		order = cmp.Compare(r.lease, c.GetLease())
	}

	switch c.Result {
	case pb.Compare_EQUAL:
		return order == 0, true
	case pb.Compare_NOT_EQUAL:
		return order != 0, true
	case pb.Compare_GREATER:
		return order > 0, true
	case pb.Compare_LESS:
		return order < 0, true
	}
	return false, false
}

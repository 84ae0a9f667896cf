package keyspace

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

var (
	// ErrCompacted is returned for a revision below the compacted one.
	ErrCompacted = errors.New("revision has been compacted")
	// ErrFuture is returned for a revision that the database has not reached.
	ErrFuture = errors.New("revision is in the future")
)

// Hash is the answer to a HashKV request. Two members for which all three fields are equal have the same keys
// with the same history.
type Hash struct {
	Hash            uint32 `json:"hash"`
	Revision        int64  `json:"hashRevision"`
	CompactRevision int64  `json:"compactRevision"`
}

// HashKV computes what a server that opened this database would answer to a HashKV request for the revision
// at; 0: the current one. This is the CRC-32C of the bucket's name and of every record up to that revision,
// without the records that the last compaction has removed or will remove.
func (v *View) HashKV(ctx context.Context, at int64, p Progress) (Hash, error) {
	at, err := v.Resolve(at)
	if err != nil {
		return Hash{}, err
	}

	compacted := v.Compacted()
	out, err := v.superseded(ctx, at, compacted)
	if err != nil {
		return Hash{}, err
	}

	h := Hash{Revision: at, CompactRevision: compacted}
	if !v.hasCompacted {
		h.CompactRevision = -1 // as a server reports it if its database was never compacted
	}

	table := crc32.MakeTable(crc32.Castagnoli)
	h.Hash = crc32.Update(0, table, []byte(schema.KeyBucket))
	n := 0
	progress, done := start(p, "hashing", v.db.Size())
	defer done()

	err = v.records(ctx, boltfile.Scan{Progress: progress}, func(r record) error {
		n++
		if r.rev.Main > at {
			return errEnough
		}

		compactedTombstone := r.rev.Tombstone && v.hasCompacted && r.rev.Main == compacted
		if out.has(n-1) || compactedTombstone {
			return nil
		}
		h.Hash = crc32.Update(h.Hash, table, r.key)
		h.Hash = crc32.Update(h.Hash, table, r.value)
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return Hash{}, err
	}
	return h, nil
}

// superseded marks the records that the compaction removes: those up to the compacted revision that are a
// delete, or not the last change of their key up to the revision at. If no key is live, it marks none,
// because etcd's server then has no index and hashes all records.
func (v *View) superseded(ctx context.Context, at, compacted int64) (ordinals, error) {
	if !v.hasCompacted {
		return ordinals{}, nil
	}

	var out ordinals
	live := false
	seen := NewKeySet()
	err := v.records(ctx, boltfile.Scan{Reverse: true}, func(r record) error {
		kv, err := schema.ParseKeyValue(r.value)
		if err != nil {
			return fmt.Errorf("revision %d_%d: %w", r.rev.Main, r.rev.Sub, err)
		}
		first := r.rev.Main <= at && seen.Add(kv.Key)
		keep := first && !r.rev.Tombstone
		live = live || keep
		out.push(r.rev.Main <= compacted && !keep)
		return nil
	})
	if err != nil {
		return ordinals{}, err
	}
	if !live {
		return ordinals{}, nil
	}
	return out, nil
}

// ordinals marks records by their position in the key bucket. It is filled from the last record to the first,
// but read from the first to the last.
type ordinals struct {
	bits []uint64
	n    int
}

func (o *ordinals) push(mark bool) {
	if o.n%64 == 0 {
		o.bits = append(o.bits, 0)
	}
	if mark {
		o.bits[o.n/64] |= 1 << (o.n % 64)
	}
	o.n++
}

// has reports whether record i, counted from the first, is marked.
func (o *ordinals) has(i int) bool {
	if i >= o.n {
		return false
	}
	back := o.n - 1 - i
	return o.bits[back/64]&(1<<(back%64)) != 0
}

// start begins a phase of p, which may be nil. done must be called at its end.
func start(p Progress, what string, total int64) (add func(int64), done func()) {
	if p == nil {
		return nil, func() {}
	}
	p.Start(what, total)
	return p.Add, p.Finish
}

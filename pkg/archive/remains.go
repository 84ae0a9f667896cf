package archive

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"hash/maphash"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Remains identifies the records that a compaction keeps of those after a revision: the latest record of
// each key, unless it is a delete. It can identify a history after etcd has compacted all revisions that
// lead to its end.
type Remains struct {
	After int64 `json:"after"`
	Sum   Chain `json:"sum"` // HMAC-SHA-256 of the records, latest first
}

// Remains returns the Remains of a snapshot, as if etcd had compacted at revision at.
func (k Key) Remains(ctx context.Context, s *snapshot.File, after, at int64) (Remains, error) {
	view, err := s.Keyspace()
	if err != nil {
		return Remains{}, err
	}

	digester := k.recordDigester()
	all := k.recordMAC()
	err = view.History(ctx, at, nil, func(c keyspace.Change) error {
		if c.Live && c.Rev.Main > after {
			digest := digester.sum(c.KeyValue)
			all.Write(digest[:])
		}
		return nil
	})
	return Remains{After: after, Sum: Chain(all.Sum(nil))}, err
}

func (k Key) recordMAC() hash.Hash { return hmac.New(sha256.New, k.derive("remains")) }

// recordDigester computes the digests of records. It must not be used by several goroutines at the same
// time.
type recordDigester struct{ mac hash.Hash }

func (k Key) recordDigester() recordDigester { return recordDigester{k.recordMAC()} }

func (d recordDigester) sum(kv schema.KeyValue) (sum Chain) {
	d.mac.Reset()
	head := make([]byte, 0, 40)
	for _, n := range []int64{kv.Create, kv.Mod, kv.Version, kv.Lease, int64(len(kv.Key))} {
		head = binary.BigEndian.AppendUint64(head, uint64(n))
	}
	d.mac.Write(head)
	d.mac.Write(kv.Key)
	d.mac.Write(kv.Value)
	d.mac.Sum(sum[:0])
	return sum
}

// recentLimit is how many of the latest records a Recorder remembers at least. It remembers up to twice as many. Only
// they identify a history.
const recentLimit = 1000

// recent remembers the digests of the latest records.
type recent struct {
	digester   recordDigester
	seed       maphash.Seed
	after, end int64 // it has all records after the first and up to the second revision
	records    []recentRecord
}

type recentRecord struct {
	revision int64
	key      uint64 // hash of the key
	deleted  bool
	sum      Chain
}

func newRecent(k Key) *recent { return &recent{digester: k.recordDigester(), seed: maphash.MakeSeed()} }

// begin prepares for the records after a revision. If it is not the last known one, begin forgets all
// records.
func (r *recent) begin(after int64) {
	if after != r.end {
		r.after = after
		r.end = after
		r.records = nil
	}
}

// add adds a record. Its revision must be the last one or the next.
func (r *recent) add(revision int64, kv schema.KeyValue, deleted bool) {
	if revision > r.end && len(r.records) >= 2*recentLimit {
		r.after = r.records[len(r.records)-recentLimit-1].revision
		r.records = slices.DeleteFunc(r.records, func(old recentRecord) bool { return old.revision <= r.after })
	}
	r.end = revision
	record := recentRecord{revision: revision, key: maphash.Bytes(r.seed, kv.Key), deleted: deleted}
	if !deleted {
		record.sum = r.digester.sum(kv)
	}
	r.records = append(r.records, record)
}

// Remains returns the Remains of the latest records, as if etcd compacted now. In the beginning, these can
// be less than recentLimit.
func (r *Recorder) Remains() Remains {
	seen := map[uint64]bool{}
	all := r.key.recordMAC()
	for _, record := range slices.Backward(r.recent.records) {
		if !seen[record.key] && !record.deleted {
			all.Write(record.sum[:])
		}
		seen[record.key] = true
	}
	return Remains{After: r.recent.after, Sum: Chain(all.Sum(nil))}
}

// remains returns the Remains that were stored for the end of a folder, or nil in an older archive.
func (a *Archive) remains(ctx context.Context, f *Folder, base *Base, end int64) (*Remains, error) {
	if end == base.At.Revision {
		return base.Remains, nil
	}
	for _, piece := range slices.Backward(f.Changes) {
		if piece.To == end && piece.From < end {
			c, err := a.readHeader(ctx, f, piece.Name)
			return c.Remains, err
		}
	}
	return nil, nil
}

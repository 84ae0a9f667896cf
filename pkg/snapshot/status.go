package snapshot

import (
	"context"
	"fmt"
	"hash/crc32"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Status describes a snapshot. The first five fields have the same names and values as in etcdutl 3.7.
type Status struct {
	Hash      uint32 `json:"hash"`      // CRC-32C over all buckets, keys and values
	Revision  int64  `json:"revision"`  // of the last record
	TotalKey  int    `json:"totalKey"`  // live keys
	TotalSize int64  `json:"totalSize"` // bytes of the database
	Version   string `json:"version"`   // storage version, since 3.6

	SHA256            string  `json:"sha256,omitempty"` // of the database, in hex
	Trailer           Trailer `json:"trailer,omitempty"`
	CurrentRevision   int64   `json:"currentRevision"`      // revision of a server when it starts with this database
	RaisedFrom        int64   `json:"raisedFrom,omitempty"` // revision of the last change, if the revision was raised after it, for a restore; otherwise absent
	CompactedRevision int64   `json:"compactedRevision"`    // all history up to this revision is removed, or will be when a server starts
	Leases            int     `json:"leases"`
	Kubernetes        bool    `json:"kubernetes"` // an API server has written some of the keys, with any --etcd-prefix
	Facts
}

// Progress receives the progress of long operations, in bytes. It may be nil. Add may be called by several
// goroutines at the same time.
type Progress interface {
	Start(what string, total int64)
	Add(n int64)
	Finish()
}

// StatusOptions control what ReadStatus reads.
type StatusOptions struct {
	Digest   bool // also compute the SHA-256, and compare it with the trailer
	Progress Progress
}

// ReadStatus reads the whole file once. It needs at most 16 bytes of memory per key. It returns an error for
// a damaged database, but not for a wrong trailer, which it reports in Status.Trailer if o.Digest is set.
func (s *File) ReadStatus(ctx context.Context, o StatusOptions) (*Status, error) {
	st, err := s.readStatus(ctx, o)
	if err != nil {
		return nil, s.Judge(ctx, err)
	}
	return st, nil
}

func (s *File) readStatus(ctx context.Context, o StatusOptions) (*Status, error) {
	facts, err := s.Facts()
	if err != nil {
		return nil, err
	}
	view, err := s.Keyspace()
	if err != nil {
		return nil, err
	}

	var digest *digesting
	if o.Digest {
		digest = s.startDigest(ctx)
		defer digest.abort()
	}

	st := &Status{
		TotalSize: s.db.Size(), Version: facts.StorageVersion, Facts: facts,
		CurrentRevision: view.Revision(), RaisedFrom: view.RaisedFrom(), CompactedRevision: view.Compacted(),
	}
	if err := s.summarize(ctx, st, o.Progress); err != nil {
		return nil, s.explain(err)
	}

	if digest != nil {
		if err := digest.wait(); err != nil {
			return nil, err
		}
		st.SHA256 = digest.sum
		st.Trailer = digest.state
	}
	return st, s.Unchanged()
}

// summarize sets the fields that need a scan of all buckets.
func (s *File) summarize(ctx context.Context, st *Status, p Progress) error {
	opts := boltfile.Scan{}
	if p != nil {
		p.Start("reading", s.db.Size())
		defer p.Finish()
		opts.Progress = p.Add
	}

	scan := s.db.NewScan(ctx, opts)
	buckets, err := scan.Buckets()
	if err != nil {
		return err
	}

	table := crc32.MakeTable(crc32.Castagnoli)
	live := keyspace.NewKeySet()
	for _, b := range buckets {
		st.Hash = crc32.Update(st.Hash, table, []byte(b.Name))
		err := scan.Walk(b, func(k, v []byte) error {
			st.Hash = crc32.Update(st.Hash, table, k)
			st.Hash = crc32.Update(st.Hash, table, v)
			switch b.Name {
			case schema.LeaseBucket:
				st.Leases++
			case schema.KeyBucket:
				return st.count(live, k, v)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("bucket %s: %w", b.Name, err)
		}
	}

	st.TotalKey = live.Len()
	return scan.CheckFree()
}

// count updates the set of live keys, and the fields that depend on the key bucket, with one record.
func (st *Status) count(live *keyspace.KeySet, k, v []byte) error {
	rev, err := schema.ParseRevision(k)
	if err != nil {
		return err
	}
	kv, err := schema.ParseKeyValue(v)
	if err != nil {
		return fmt.Errorf("revision %d_%d: %w", rev.Main, rev.Sub, err)
	}

	st.Revision = rev.Main
	st.Kubernetes = st.Kubernetes || kv.Kubernetes()
	if rev.Tombstone {
		live.Remove(kv.Key)
	} else {
		live.Add(kv.Key)
	}
	return nil
}

// Entries calls visit for every entry outside of the key bucket, bucket by bucket. Keys and values are valid
// until the file is closed.
func (s *File) Entries(visit func(bucket string, k, v []byte) error) error {
	buckets, err := s.db.Buckets()
	if err != nil {
		return s.explain(err)
	}

	for _, b := range buckets {
		if b.Name == schema.KeyBucket {
			continue
		}
		err := s.db.Walk(b, func(k, v []byte) error { return visit(b.Name, k, v) })
		if err != nil {
			return s.explain(fmt.Errorf("bucket %s: %w", b.Name, err))
		}
	}
	return nil
}

// Records calls visit for every entry of the key bucket. Unlike other methods, it returns ErrCorrupt for a page that does
// not begin where its parent expects it, because a lost write can leave such a page.
func (s *File) Records(ctx context.Context, visit func(schema.Revision, []byte) error) error {
	b, found, err := s.db.Bucket(schema.KeyBucket)
	if err != nil {
		return s.explain(err)
	}
	if !found {
		return nil
	}
	return s.explain(s.db.NewScan(ctx, boltfile.Scan{Exact: true}).Walk(b, func(k, v []byte) error {
		rev, err := schema.ParseRevision(k)
		if err != nil {
			return err
		}
		return visit(rev, v)
	}))
}

// Live calls visit for the records of the key bucket that remain after a compaction at revision at, see
// [keyspace.View.Live].
func (s *File) Live(ctx context.Context, at int64, p Progress, visit func(k, v []byte) error) error {
	view, err := s.Keyspace()
	if err != nil {
		return err
	}
	return s.explain(view.Live(ctx, at, p, visit))
}

// HashKV computes the hash that a server returns for a HashKV request, see [keyspace.View.HashKV].
func (s *File) HashKV(ctx context.Context, at int64, p Progress) (keyspace.Hash, error) {
	view, err := s.Keyspace()
	if err != nil {
		return keyspace.Hash{}, err
	}
	h, err := view.HashKV(ctx, at, p)
	if err != nil {
		return keyspace.Hash{}, s.explain(err)
	}
	return h, s.Unchanged()
}

// Kubernetes reports whether a Kubernetes API server has written some of the keys, see
// [keyspace.View.Kubernetes].
func (s *File) Kubernetes() (bool, error) {
	view, err := s.Keyspace()
	if err != nil {
		return false, err
	}
	yes, err := view.Kubernetes()
	return yes, s.explain(err)
}

// BeginsAsKubernetes is like Kubernetes, but only reads the first records, see
// [keyspace.View.BeginsAsKubernetes].
func (s *File) BeginsAsKubernetes() (bool, error) {
	view, err := s.Keyspace()
	if err != nil {
		return false, err
	}
	yes, err := view.BeginsAsKubernetes()
	return yes, s.explain(err)
}

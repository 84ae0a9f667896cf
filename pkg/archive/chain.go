package archive

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Record is a change, as etcd stores it.
type Record struct {
	Value  []byte // encoded KeyValue; for a delete, it has only the key
	Delete bool
}

// Chain identifies the history up to a revision: it is an HMAC of the previous Chain and the revision's
// records.
type Chain [sha256.Size]byte

// MarshalText encodes the Chain as hexadecimal digits.
func (c Chain) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, c[:]), nil }

// UnmarshalText decodes hexadecimal digits.
func (c *Chain) UnmarshalText(text []byte) error {
	if len(text) != 2*len(c) {
		return fmt.Errorf("a chain value has %d digits, not %d", 2*len(c), len(text))
	}
	_, err := hex.Decode(c[:], text)
	return err
}

// Link is a revision and its Chain. Two histories have the same Link only if they are identical up to its
// revision.
type Link struct {
	Revision int64 `json:"revision"`
	Chain    Chain `json:"chain"`
}

// Chainer computes Links. It must not be used by several goroutines at the same time.
type Chainer struct{ mac hash.Hash }

// Chainer returns a Chainer for timelines that are written with this key.
func (k Key) Chainer() *Chainer { return &Chainer{hmac.New(sha256.New, k.derive("chain"))} }

// First returns the first Link of a timeline.
func (c *Chainer) First(line string, revision int64) Link {
	return c.sum(revision, func() { c.mac.Write([]byte(line)) })
}

// Next returns the Link of the revision after l, which consists of these records.
func (c *Chainer) Next(l Link, records []Record) Link {
	return c.sum(l.Revision+1, func() {
		c.mac.Write(l.Chain[:])
		for _, r := range records {
			c.number(int64(len(r.Value))<<1 | bit(r.Delete))
			c.mac.Write(r.Value)
		}
	})
}

func (c *Chainer) sum(revision int64, write func()) Link {
	c.mac.Reset()
	c.number(revision)
	write()
	l := Link{Revision: revision}
	c.mac.Sum(l.Chain[:0])
	return l
}

func (c *Chainer) number(n int64) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n))
	c.mac.Write(b[:])
}

func bit(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// ErrUnlinked is returned if it cannot be determined whether a snapshot belongs to a timeline, because etcd
// has compacted the revisions that would show it.
var ErrUnlinked = errors.New("nothing shows that this is the same history")

// checkDistance is how many revisions lie between Base.Check and the end of a base. Only these latest revisions
// identify a history.
const checkDistance = 1000

// Trace computes the chain over the records of a snapshot, and sets At, Check, Keys and Leased of b. known
// are Links of the timeline that b should continue, sorted by revision. Trace starts at the first of them
// whose following revisions are not compacted. It returns ErrUnlinked if the records do not lead to another
// known Link, and ErrForged if they differ. If known is nil, Trace begins the chain of a new timeline.
func (k Key) Trace(ctx context.Context, s *snapshot.File, b *Base, known []Link) error {
	for len(known) > 0 && known[0].Revision < b.Compacted {
		known = known[1:]
	}
	switch {
	case known == nil:
		return k.TraceFrom(ctx, s, b, k.Chainer().First(b.Line, b.Compacted))
	case len(known) < 2:
		return ErrUnlinked
	}
	return k.trace(ctx, s, b, known[0], known[1:])
}

// TraceFrom is Trace from a Link that is known to belong to the history of the snapshot.
func (k Key) TraceFrom(ctx context.Context, s *snapshot.File, b *Base, begin Link) error {
	return k.trace(ctx, s, b, begin, nil)
}

// trace computes the chain from begin. If there are known Links, the records must lead to at least one of
// them.
func (k Key) trace(ctx context.Context, s *snapshot.File, b *Base, begin Link, known []Link) error {
	chainer := k.Chainer()
	linked := len(known) == 0
	view, err := s.Keyspace()
	if err != nil {
		return err
	}

	end := max(view.LastKey(), begin.Revision)
	b.At = begin
	b.Check = begin
	err = transactions(ctx, view, begin.Revision, func(revision int64, list []Record) error {
		if revision != b.At.Revision+1 {
			return fmt.Errorf("%w: the snapshot has revision %d after %d", ErrForged, revision, b.At.Revision)
		}

		b.At = chainer.Next(b.At, list)
		if b.At.Revision <= end-checkDistance {
			b.Check = b.At
		}

		for len(known) > 0 && known[0].Revision == b.At.Revision {
			if known[0] != b.At {
				return fmt.Errorf("%w: revision %d has different records", ErrForged, revision)
			}
			known = known[1:]
			linked = true
		}
		return nil
	})
	if err == nil && !linked {
		err = ErrUnlinked
	}
	if err != nil {
		return err
	}

	return b.countKeys(ctx, s)
}

// transactions calls visit for each revision after the given one, with all its records.
func transactions(ctx context.Context, view *keyspace.View, after int64, visit func(int64, []Record) error) error {
	var list []Record
	at := int64(0)
	flush := func() error {
		if len(list) == 0 {
			return nil
		}
		defer func() { list = list[:0] }()
		return visit(at, list)
	}

	err := view.After(ctx, after, func(rev schema.Revision, value []byte) error {
		if rev.Main != at {
			if err := flush(); err != nil {
				return err
			}
			at = rev.Main
		}
		list = append(list, Record{value, rev.Tombstone})
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

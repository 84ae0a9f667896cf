package savefile

import (
	"context"
	"encoding/binary"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// census describes the live keys of a new snapshot, so that it can be compared with the file that it would replace.
type census struct {
	permanent int64            // number of keys without a lease
	keys      *keyspace.KeySet // their identities: see eachLive
	created   []int64          // the revision that has created each key
}

func takeCensus(ctx context.Context, file *snapshot.File) (*census, error) {
	view, err := file.Keyspace()
	if err != nil {
		return nil, err
	}

	c := &census{keys: keyspace.NewKeySet()}
	err = eachLive(ctx, view, func(key keyspace.Change, identity []byte) {
		c.keys.Add(identity)
		c.created = append(c.created, key.Create)
		if key.Lease == 0 {
			c.permanent++
		}
	})
	return c, err
}

// eachLive calls visit for each live key. Its identity is its name with the revision that has created it.
func eachLive(ctx context.Context, view *keyspace.View, visit func(key keyspace.Change, identity []byte)) error {
	var identity []byte
	return view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if c.Live {
			identity = append(binary.AppendVarint(identity[:0], c.Create), c.Key...)
			visit(c, identity)
		}
		return nil
	})
}

// comparison is what a new snapshot has of an old one.
type comparison struct {
	permanent int64 // number of old keys without a lease
	remaining int64 // how many of them the new snapshot has
	forked    bool  // the new snapshot has a key that the old one would have, too, if they had the same history
}

// compare reads the old snapshot, whose last change has the revision last.
func (c *census) compare(ctx context.Context, old *keyspace.View, last int64) (found comparison, err error) {
	unexplained := 0
	for _, created := range c.created {
		if created <= last {
			unexplained++
		}
	}

	err = eachLive(ctx, old, func(key keyspace.Change, identity []byte) {
		remains := c.keys.Has(identity)
		if remains {
			unexplained--
		}
		if key.Lease != 0 {
			return
		}
		found.permanent++
		if remains {
			found.remaining++
		}
	})
	found.forked = unexplained > 0
	return found, err
}

package etcdclient

import (
	"cmp"
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Key is a key with the revisions of its creation and of its last change.
type Key struct {
	Key         []byte
	Create, Mod int64
}

// The number of keys in one request grows from firstPage to keysPage, as long as none is skipped.
const (
	firstPage = 200
	keysPage  = 5000
)

// Keys calls visit for each key that begins with prefix, in order and without values. All keys are read at
// the same revision, which Keys returns.
func (c *Client) Keys(ctx context.Context, endpoint, prefix string, visit func(Key) error) (revision int64, err error) {
	from, end := below(prefix)
	if err := c.Answers(ctx, endpoint); err != nil {
		return 0, err
	}
	return c.KeysBetween(ctx, endpoint, from, end, func(k Key) (string, error) { return "", visit(k) })
}

// Answers returns why a member does not answer, or nil. A read would only fail after its timeout, because etcd's client
// repeats it.
func (c *Client) Answers(ctx context.Context, endpoint string) error {
	m, err := c.member(endpoint)
	if err != nil {
		return err
	}
	return c.status(ctx, m).Err
}

// KeysBetween is like Keys, for a range as etcd defines it. visit may return a later key, to skip the keys before that one.
func (c *Client) KeysBetween(ctx context.Context, endpoint, from, end string, visit func(Key) (next string, err error)) (revision int64, err error) {
	m, err := c.member(endpoint)
	if err != nil {
		return 0, err
	}

	for limit := int64(firstPage); ; {
		r, err := c.get(ctx, m, from, clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithLimit(limit), clientv3.WithRev(revision))
		if err != nil {
			return 0, err
		}

		revision = cmp.Or(revision, r.Header.Revision)
		limit = min(4*limit, keysPage)
		for _, kv := range r.Kvs {
			if string(kv.Key) < from {
				limit = firstPage
				continue
			}
			next, err := visit(Key{kv.Key, kv.CreateRevision, kv.ModRevision})
			if err != nil {
				return 0, err
			}
			from = max(next, string(kv.Key)+"\x00")
		}

		if !r.More || len(r.Kvs) == 0 {
			return revision, nil
		}
	}
}

// Has reports whether a key begins with prefix. It reads the member's own data, and needs no quorum.
func (c *Client) Has(ctx context.Context, endpoint, prefix string) (bool, error) {
	m, err := c.member(endpoint)
	if err != nil {
		return false, err
	}
	from, end := below(prefix)
	r, err := c.get(ctx, m, from, clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithLimit(1), clientv3.WithSerializable())
	return err == nil && len(r.Kvs) > 0, err
}

// below returns the range of the keys that begin with prefix.
func below(prefix string) (from, end string) {
	if prefix == "" {
		return "\x00", "\x00" // all keys: etcd refuses an empty key as the beginning
	}
	return prefix, clientv3.GetPrefixRangeEnd(prefix)
}

// Oldest returns the key that was created first of those that begin with prefix, or nil if there is none.
// The member reads all of these keys from its own data, and needs no quorum.
func (c *Client) Oldest(ctx context.Context, endpoint, prefix string) (*Key, error) {
	m, err := c.member(endpoint)
	if err != nil {
		return nil, err
	}

	from, end := below(prefix)
	r, err := c.get(ctx, m, from, append(clientv3.WithFirstCreate(), clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithSerializable())...)
	if err != nil {
		return nil, err
	}
	if len(r.Kvs) == 0 {
		return nil, nil
	}
	return &Key{r.Kvs[0].Key, r.Kvs[0].CreateRevision, r.Kvs[0].ModRevision}, nil
}

// Value returns the value of a key at a revision, or nil if the key did not exist.
func (c *Client) Value(ctx context.Context, endpoint, key string, revision int64) ([]byte, error) {
	m, err := c.member(endpoint)
	if err != nil {
		return nil, err
	}

	r, err := c.get(ctx, m, key, clientv3.WithRev(revision))
	if err != nil {
		return nil, err
	}
	if len(r.Kvs) == 0 {
		return nil, nil
	}
	return r.Kvs[0].Value, nil
}

// Values is like Value, with fewer requests. It calls visit with the index and the value of each key that existed.
func (c *Client) Values(ctx context.Context, endpoint string, keys []string, revision int64, visit func(i int, value []byte)) error {
	m, err := c.member(endpoint)
	if err != nil {
		return err
	}

	const atOnce = 16 // a value may have more than a megabyte
	for first := 0; first < len(keys); first += atOnce {
		var reads []clientv3.Op
		for _, key := range keys[first:min(first+atOnce, len(keys))] {
			reads = append(reads, clientv3.OpGet(key, clientv3.WithRev(revision)))
		}

		short, cancel := c.short(ctx)
		answer, err := m.client.Txn(short).Then(reads...).Commit()
		cancel()
		if err != nil {
			return m.explain(ctx, err)
		}

		for i, r := range answer.Responses {
			for _, kv := range r.GetResponseRange().GetKvs() {
				visit(first+i, kv.Value)
			}
		}
	}
	return nil
}

func (c *Client) get(ctx context.Context, m *member, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	short, cancel := c.short(ctx)
	defer cancel()
	r, err := m.client.Get(short, key, opts...)
	explained := m.explain(ctx, err)
	if errors.Is(err, rpctypes.ErrCompacted) {
		explained = hint.New(explained, "history was compacted meanwhile: run it again")
	}
	return r, explained
}

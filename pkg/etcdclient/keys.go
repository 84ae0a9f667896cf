package etcdclient

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// Key is a key with the revisions of its creation and of its last change.
type Key struct {
	Key         []byte
	Create, Mod int64
}

// keysPage is the number of keys in one request.
const keysPage = 5000

// Keys calls visit for each key that begins with prefix, in order and without values. All keys are read at
// the same revision, which Keys returns.
func (c *Client) Keys(ctx context.Context, endpoint, prefix string, visit func(Key) error) (revision int64, err error) {
	m, err := c.member(endpoint)
	if err != nil {
		return 0, err
	}
	if s := c.status(ctx, m); s.Err != nil { // etcd's client repeats a failed read until the timeout
		return 0, s.Err
	}
	from, end := below(prefix)
	for {
		r, err := c.get(ctx, m, from, clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithLimit(keysPage), clientv3.WithRev(revision))
		if err != nil {
			return 0, err
		}
		if revision == 0 {
			revision = r.Header.Revision
		}
		for _, kv := range r.Kvs {
			if err := visit(Key{kv.Key, kv.CreateRevision, kv.ModRevision}); err != nil {
				return 0, err
			}
		}
		if !r.More || len(r.Kvs) == 0 {
			return revision, nil
		}
		from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"
	}
}

// below returns the range of the keys that begin with prefix.
func below(prefix string) (from, end string) {
	if prefix == "" {
		return "\x00", "\x00" // all keys: etcd refuses an empty key as the beginning
	}
	return prefix, clientv3.GetPrefixRangeEnd(prefix)
}

// Oldest returns the key that was created first of those that begin with prefix, or nil if there is none.
// It reads the member's own data, and needs no quorum.
func (c *Client) Oldest(ctx context.Context, endpoint, prefix string) (*Key, error) {
	m, err := c.member(endpoint)
	if err != nil {
		return nil, err
	}
	from, end := below(prefix)
	r, err := c.get(ctx, m, from, append(clientv3.WithFirstCreate(), clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithSerializable())...)
	if err != nil || len(r.Kvs) == 0 {
		return nil, err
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
	if err != nil || len(r.Kvs) == 0 {
		return nil, err
	}
	return r.Kvs[0].Value, nil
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

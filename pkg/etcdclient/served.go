package etcdclient

import (
	"bytes"
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// NamespaceHint is the hint for an endpoint that omits keys, or the revisions that have changed them.
const NamespaceHint = "this can be a proxy with a namespace: give the endpoints of the members"

var (
	// ErrNotServed is returned for an endpoint that does not serve the same keys as the members have. A proxy with a
	// namespace omits some keys, and removes the prefix from the rest, but passes snapshots on unchanged.
	ErrNotServed = hint.New(errors.New("not all keys are served as they are in a snapshot of the cluster"), NamespaceHint)

	// ErrUntestedProxy is returned for a proxy in front of a cluster without keys.
	ErrUntestedProxy = hint.New(errors.New("this is a proxy, and has no key yet that would show whether it serves all keys unchanged"),
		"give the endpoints of the members")
)

// ModReader returns the revision of the last change of a key, as an endpoint serves it at a revision; 0: it has no such key.
type ModReader func(ctx context.Context, key []byte, at int64) (int64, error)

// CheckServed returns ErrNotServed unless an endpoint serves the longest key that its own snapshot has at a revision. A
// proxy with a namespace adds its prefix to the requested key, and there is no key that long. tested is false if the
// snapshot has no key at that revision.
func CheckServed(ctx context.Context, view *keyspace.View, at int64, read ModReader) (tested bool, err error) {
	var longest []byte
	var changed int64
	err = view.History(ctx, at, nil, func(c keyspace.Change) error {
		if c.Live && len(c.Key) > len(longest) {
			longest = bytes.Clone(c.Key)
			changed = c.Mod
		}
		return nil
	})
	if err != nil || longest == nil {
		return false, err
	}

	served, err := read(ctx, longest, at)
	if err == nil && served != changed {
		err = ErrNotServed
	}
	return true, err
}

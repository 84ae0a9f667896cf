package archiver

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// errServed is returned for an endpoint that does not serve the same keys as the members have. A proxy with a
// namespace omits some keys, and removes the prefix from the rest. Changes from such an endpoint do not match
// the snapshots.
var errServed = errors.New("not all keys are served as they are in a snapshot of the cluster")

// namespaceHint is the hint for an endpoint that omits keys, or the revisions that have changed them.
const namespaceHint = "this can be a proxy with a namespace: give the endpoints of the members"

// errNoKey is returned for a proxy in front of a cluster without keys.
var errNoKey = hint.New(errors.New("this is a proxy, and has no key yet that would show whether it serves all keys unchanged"),
	"give the endpoints of the members")

// checkServed returns an error unless the member serves the longest key of a snapshot. A proxy with a
// namespace adds its prefix to the requested key, and there is no key that long.
func checkServed(ctx context.Context, m member, file *snapshot.File) error {
	view, err := file.Keyspace()
	if err != nil {
		return err
	}

	var longest []byte
	changed := int64(0)
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if c.Live && len(c.Key) > len(longest) {
			longest = bytes.Clone(c.Key)
			changed = c.Mod
		}
		return nil
	})

	switch {
	case err != nil:
		return err
	case longest != nil:
		return m.serves(ctx, longest, changed, view.Revision())
	case m.throughProxy(): // it had a key when the archiver connected, but not at the revision of the snapshot
		return fmt.Errorf("%s: %w", m.endpoint(), errNoKey)
	}
	return nil
}

func (m *etcdMember) serves(ctx context.Context, key []byte, changed, at int64) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	answer, err := m.client.Get(ctx, string(key), clientv3.WithRev(at), clientv3.WithKeysOnly())
	if err == nil && (len(answer.Kvs) == 0 || answer.Kvs[0].ModRevision != changed) {
		err = hint.New(errServed, namespaceHint)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.endpoint(), err)
	}
	return nil
}

func (m *etcdMember) throughProxy() bool { return m.proxied }

// behindProxy reports whether watches go through a proxy. If the proxy does not serve any keys, it returns an
// error: without a key, it is unknown whether the proxy serves all keys unchanged.
func (m *etcdMember) behindProxy(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	e, err := openWatch(ctx, m.client, m.revision+1, m.revision)
	if err != nil {
		return false, err
	}
	if !e.proxied {
		return false, nil
	}

	answer, err := m.client.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
	if err == nil && len(answer.Kvs) == 0 {
		err = errNoKey
	}
	return true, err
}

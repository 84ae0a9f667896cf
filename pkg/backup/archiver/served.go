package archiver

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// checkServed returns an error unless the member serves the keys of a snapshot unchanged. Otherwise its changes would not
// match the snapshots.
func checkServed(ctx context.Context, m member, file *snapshot.File) error {
	view, err := file.Keyspace()
	if err != nil {
		return err
	}

	tested, err := etcdclient.CheckServed(ctx, view, view.Revision(), m.modRevision)
	if err == nil && !tested && m.throughProxy() { // it had a key when the archiver connected, but not at the revision of the snapshot
		err = etcdclient.ErrUntestedProxy
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.endpoint(), err)
	}
	return nil
}

func (m *etcdMember) modRevision(ctx context.Context, key []byte, at int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	answer, err := m.client.Get(ctx, string(key), clientv3.WithRev(at), clientv3.WithKeysOnly())
	if err != nil || len(answer.Kvs) == 0 {
		return 0, err
	}
	return answer.Kvs[0].ModRevision, nil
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
		err = etcdclient.ErrUntestedProxy
	}
	return true, err
}

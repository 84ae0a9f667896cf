package node

import (
	"bytes"
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// StoresEncrypted reports whether the node's data is known to have an encrypted value whose key contains part.
func (f *Facts) StoresEncrypted(ctx context.Context, part string) (found bool) {
	enough := errors.New("one value is enough")
	_ = f.peek(ctx, func(ctx context.Context, file *snapshot.File) error { // a value also counts if etcd writes in the meantime
		view, err := file.Keyspace()
		if err != nil {
			return err
		}
		return view.History(ctx, 0, nil, func(c keyspace.Change) error {
			if _, isEncrypted := encryption.Parse(c.Value); !isEncrypted || !c.Live || !bytes.Contains(c.Key, []byte(part)) {
				return nil
			}
			found = true
			return enough
		})
	})
	return found
}

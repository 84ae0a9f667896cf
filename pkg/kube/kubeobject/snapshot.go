package kubeobject

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// IndexOf returns the index of all objects in a snapshot, and the names by which users refer to them.
func IndexOf(ctx context.Context, f *snapshot.File, opts Options) (*Index, *Names, error) {
	view, err := f.Keyspace()
	if err != nil {
		return nil, nil, err
	}
	ix, err := Open(ctx, view, opts)
	if err == nil {
		err = ix.OnePrefix()
	}
	if err != nil {
		return nil, nil, err
	}
	names, err := ix.Names()
	return ix, names, err
}

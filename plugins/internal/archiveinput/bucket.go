package archiveinput

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Bucket opens the bucket at a URL with the flags of a, but with the credentials and settings in getenv.
func (a *Access) Bucket(ctx context.Context, url string, getenv func(string) string) (bucket.Bucket, error) {
	store, err := a.store(url)
	if err != nil {
		return nil, err
	}
	store.Getenv, store.Unencrypted = getenv, nil
	return bucket.Open(ctx, url, store)
}

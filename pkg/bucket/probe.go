package bucket

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Probe sends each kind of request that an archive needs, and returns an error that names the first one that fails.
// It leaves two small objects in the folder probe/, the same ones each time. With deleting, it also deletes an object
// that does not exist. Use b for nothing else afterwards, because Probe changes what it assumes about the store.
func Probe(ctx context.Context, b Bucket, deleting bool) error { return store.Probe(ctx, b, deleting) }

package bucket

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Probe sends each kind of request that an archive needs, and returns an error that names the first one that fails.
// It leaves two small objects in the folder probe/, the same ones each time. With deleting, it also deletes an object
// that does not exist. Use b for nothing else afterwards, because Probe changes what it assumes about the store.
func Probe(ctx context.Context, b Bucket, deleting bool) error { return store.Probe(ctx, b, deleting) }

// ProbeEncryption returns ErrSetting if the store ignores the server-side encryption with which b was opened. Call it
// before you store data that is not encrypted otherwise. It leaves a small object in the folder probe/.
func ProbeEncryption(ctx context.Context, b Bucket) error {
	if prober, is := b.(store.EncryptionProber); is {
		return prober.ProbeEncryption(ctx)
	}
	return nil
}

package archive

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// CheckProtection returns bucket.ErrLessProtected if only server-side encryption protects the archive, and a copy in to
// would have a weaker one that the user has not chosen. With accepted, the user has chosen none.
func (a *Archive) CheckProtection(ctx context.Context, to bucket.Bucket, accepted bool) error {
	if a.Key.Encrypts() || a.NeedsKey(ctx) {
		return nil
	}

	source, err := a.protection(ctx)
	if err != nil {
		return err
	}
	err = bucket.CheckCopy(ctx, source, to, accepted)
	if errors.Is(err, bucket.ErrLessProtected) {
		return err
	}
	return ofDestination(err)
}

// protection returns the server-side encryption of the newest snapshot.
func (a *Archive) protection(ctx context.Context) (none bucket.Protection, err error) {
	lines, err := a.lister().list(ctx, lister.last)
	if err != nil {
		return none, err
	}
	bases := basesOf(lines)
	if len(bases) == 0 {
		return none, a.lister().errEmpty()
	}

	store := a.Bucket
	if v, is := store.(*versions); is {
		store = v.Versioned
	}
	return bucket.ProtectionOf(ctx, store, bases[len(bases)-1].path(snapshotName))
}

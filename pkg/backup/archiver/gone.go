package archiver

import (
	"context"
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// isGone reports whether the base in the folder of at, or one of the stored segments, was deleted. The list of a store
// can be incomplete or outdated. So isGone asks for each object that the list lacks, and for the newest segment.
func isGone(ctx context.Context, b bucket.Bucket, at *archive.Head, stored []string, listed archive.Since) bool {
	get := func(name string) error {
		object, err := b.Get(ctx, at.Line+"/"+at.Folder+"/"+name)
		if err == nil {
			_ = object.Close() // only its existence counts
		}
		return err
	}

	unlisted := slices.DeleteFunc(slices.Clone(stored), func(name string) bool {
		return slices.ContainsFunc(listed.Changes, func(p archive.Piece) bool { return p.Name == name })
	})
	if !listed.Whole {
		unlisted = append(unlisted, "base", "snapshot")
	}
	if slices.ContainsFunc(unlisted, func(name string) bool { return get(name) != nil }) {
		return true // also after another error, because these segments are not checked again
	}

	return len(stored) > 0 && errors.Is(get(stored[len(stored)-1]), bucket.ErrNotFound)
}

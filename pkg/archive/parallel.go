package archive

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"
)

// atOnce is how many small requests are sent at the same time. A distant store needs about as long for one as for
// a hundred at once.
const atOnce = 32

// each calls do for all values, atOnce at a time. It stops at the first error.
func each[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	return eachLimited(ctx, atOnce, all, do)
}

// daysAtOnce is how many whole folders are listed at the same time. Each can take several megabytes.
const daysAtOnce = 4

func eachLimited[T any](ctx context.Context, limit int, all []T, do func(context.Context, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for _, one := range all {
		if running.Err() != nil {
			break
		}
		group.Go(func() error { return do(running, one) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

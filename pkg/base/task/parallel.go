package task

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Map calls do for all items at the same time, and returns the results in the order of the items.
func Map[T, R any](items []T, do func(T) R) []R {
	results := make([]R, len(items))
	var calls sync.WaitGroup
	for i, item := range items {
		calls.Go(func() { results[i] = do(item) })
	}
	calls.Wait()
	return results
}

// UntilError calls do for the items, at most limit at a time. The first error cancels the running calls and ends the
// loop. UntilError returns that error, or else the error of ctx.
func UntilError[T any](ctx context.Context, limit int, items []T, do func(context.Context, T) error) error {
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(limit)
	for _, item := range items {
		if running.Err() != nil {
			break
		}
		calls.Go(func() error { return do(running, item) })
	}

	if err := calls.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

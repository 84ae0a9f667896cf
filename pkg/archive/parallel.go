package archive

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// atOnce is how many small requests are sent at the same time. A distant store needs about as long for one as for
// a hundred at once.
const atOnce = 32

// each calls do for all values, atOnce at a time. It stops at the first error.
func each[T any](ctx context.Context, all []T, do func(context.Context, T) error) error {
	return task.UntilError(ctx, atOnce, all, do)
}

// daysAtOnce is how many whole folders are listed at the same time. Each can take several megabytes.
const daysAtOnce = 4

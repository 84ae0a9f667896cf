package archive_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// pausing is a bucket that calls a function before the write with a number. It has no versions.
type pausing struct {
	bucket.Bucket
	writes chan func() // one entry for each write until the pause; the last one is not nil
}

func (p pausing) wait() {
	select {
	case meanwhile := <-p.writes:
		if meanwhile != nil {
			meanwhile()
		}
	default:
	}
}

func (p pausing) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	p.wait()
	return p.Bucket.Put(ctx, name, body, size)
}

func (p pausing) Delete(ctx context.Context, name string) error {
	p.wait()
	return p.Bucket.Delete(ctx, name)
}

// TestSimultaneousPrunes runs one prune completely before each write of another one. One of them keeps daily snapshots,
// and the other does not. The inner prune makes its plan at the start, or when it runs.
func TestSimultaneousPrunes(t *testing.T) {
	t.Parallel()
	d := newDays(t, archive.Key{}, copyDay(0))
	d.add(3, 2, true)
	deleting := archive.Policy{Since: d.Now}
	keeping := archive.Policy{Since: d.Now, Daily: time.Unix(0, 0)}

	for _, order := range [][2]archive.Policy{{deleting, keeping}, {keeping, deleting}} {
		for _, plansEarly := range []bool{true, false} {
			for n, paused := 1, true; paused; n++ {
				store := d.store.clone()
				inner := &archive.Archive{Bucket: withoutVersions{store}}
				innerPlan, err := inner.PlanPrune(t.Context(), order[1], nil)
				kit.Must(t, err)

				writes := make(chan func(), n)
				for range n - 1 {
					writes <- nil
				}
				var innerErr error
				writes <- func() {
					if !plansEarly {
						innerPlan, innerErr = inner.PlanPrune(t.Context(), order[1], nil)
					}
					if innerErr == nil {
						_, innerErr = inner.Prune(t.Context(), innerPlan, nil)
					}
				}
				pruneBy(t, &archive.Archive{Bucket: pausing{store, writes}}, order[0])
				kit.Must(t, innerErr)

				paused = len(writes) == 0
				if found := findings(t, &archive.Archive{Bucket: withoutVersions{store}}); found != nil {
					t.Errorf("%+v, early plan %t, write %d: verify finds %v", order, plansEarly, n, found)
				}
			}
		}
	}
}

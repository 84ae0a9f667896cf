package snapshotx

import (
	"context"
	"io"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestGrowthSample checks that an archiver adds its own changes to those after the newest snapshot.
func TestGrowthSample(t *testing.T) {
	t.Parallel()
	log, taken := newArchiveLog(io.Discard, output.Simple, "s3://backups/prod", true), time.Now()
	if got := log.now().Growth; got != nil {
		t.Errorf("without a snapshot: %+v", got)
	}
	head := &archive.Head{Taken: taken, Until: taken.Add(time.Hour), Size: 5000, Since: 700}
	log.Follow("member", head)
	for _, spooled := range []int64{100, 300, 200, 0} {
		log.Spooled(spooled)
	}
	log.Archived(1, head.Until.Add(20*time.Second))
	log.Follow("member", &archive.Head{Taken: taken, Until: taken.Add(time.Second), Size: 6000, Since: 1}) // after a new snapshot
	if got := log.now().Growth; got == nil || *got != (inventory.GrowthSample{SnapshotBytes: 6000, ChangeBytes: 1000, ChangeSeconds: 3620}) {
		t.Errorf("%+v", got)
	}
}

// listCounter counts the entries that the lists of a bucket return.
type listCounter struct {
	bucket.Bucket
	entries int
}

func (c *listCounter) List(ctx context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		for e, err := range c.Bucket.List(ctx, folder, after) {
			if c.entries++; !yield(e, err) {
				return
			}
		}
	}
}

// TestPeriodicWorkByAge checks that an archiver lists as much of an archive with 40 snapshots and nightly restore
// tests as of one with 2.
func TestPeriodicWorkByAge(t *testing.T) {
	t.Parallel()
	listed := func(days int) int {
		place, err := bucket.Open(t.Context(), t.TempDir(), bucket.S3Options{})
		kit.Must(t, err)
		counter := &listCounter{Bucket: place}
		a, newest := &archive.Archive{Bucket: counter}, time.Now().Truncate(time.Second)
		for day := range days {
			at := newest.Add(-time.Duration(day) * 24 * time.Hour)
			name := "20261220T171949.378Z-HCUXQ5QU/0000000000000000001-" + at.UTC().Format("20060102T150405.000Z") + "-HCUXQ5QU/base"
			kit.Must(t, a.NoteDrill(t.Context(), at), place.Put(t.Context(), name, strings.NewReader(""), 0))
		}
		log := newArchiveLog(io.Discard, output.Simple, place.URL(), true)
		log.refresh(t.Context(), a)
		log.examine(t.Context(), a)
		if got := log.now().Drilled; got == nil || !got.Equal(newest) {
			t.Errorf("after %d days, the last restore test was at %v", days, got)
		}
		return counter.entries
	}
	if young, old := listed(2), listed(40); old != young {
		t.Errorf("%d entries instead of %d", old, young)
	}
}

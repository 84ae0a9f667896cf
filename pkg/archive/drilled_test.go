package archive_test

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestLastDrill(t *testing.T) {
	t.Parallel()
	place, err := bucket.Open(t.Context(), t.TempDir(), bucket.S3Options{})
	kit.Must(t, err)
	a := &archive.Archive{Bucket: place}
	if last, err := a.LastDrill(t.Context()); err != nil || !last.IsZero() {
		t.Errorf("before any: %v, %v", last, err)
	}
	newest := time.Date(2026, 12, 20, 4, 0, 1, 0, time.UTC)
	kit.Must(t, a.NoteDrill(t.Context(), newest), a.NoteDrill(t.Context(), newest.AddDate(0, 0, -1)))
	if last, err := a.LastDrill(t.Context()); err != nil || !last.Equal(newest) {
		t.Errorf("after two: %v, %v", last, err)
	}
	if _, err := a.Lines(t.Context()); err == nil {
		t.Error("the record of a restore test counts as an archive")
	}
}

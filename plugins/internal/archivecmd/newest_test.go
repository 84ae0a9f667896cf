package archivecmd

import (
	"io"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestVisitLatest checks that VisitLatest visits the newest state for an earlier moment, and does nothing for other
// files.
func TestVisitLatest(t *testing.T) {
	t.Parallel()
	c := archivetest.New(t, archive.Key{}, time.Now().Add(-time.Hour))
	moment := c.Put("a", []byte("1"))
	c.Base()
	c.Put("b", []byte("2"))
	newest := c.Put("a", []byte("3"))
	c.Now = c.Now.Add(time.Minute)
	c.Cut()
	a := &Access{}
	fetcher, _ := NewFetcher(output.Streams{Out: io.Discard, ErrOut: io.Discard})
	defer fetcher.Close()
	fetcher.access, fetcher.progress, a.fetcher = a, func() archive.Progress { return nil }, fetcher
	for at, want := range map[archive.Moment]int64{{Revision: moment}: newest, {Revision: newest}: 0, {}: 0} {
		path, err := a.File(t.Context(), c.Dir+"@"+at.String())
		kit.Must(t, err)
		var got int64
		lost, err := a.VisitLatest(t.Context(), path, func(f *snapshot.File) error {
			view, err := f.Keyspace()
			kit.Must(t, err)
			got = view.Revision()
			return nil
		})
		kit.Must(t, lost, err)
		if got != want {
			t.Errorf("%v: the newest revision is %d, want %d", at, got, want)
		}
	}
	lost, err := a.VisitLatest(t.Context(), "snapshot.db", func(*snapshot.File) error { t.Error("called for a file that is not a moment"); return nil })
	kit.Must(t, lost, err)
}

package archive_test

import (
	"context"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// overQuota is a store that refuses all uploads.
type overQuota struct{ bucket.Bucket }

func (overQuota) Put(context.Context, string, io.ReaderAt, int64) error { return syscall.EDQUOT }

// TestPruneFullStore checks that prune only needs space if its policy leaves holes.
func TestPruneFullStore(t *testing.T) {
	t.Parallel()
	c := archivetest.New(t, archive.Key{}, time.Now().AddDate(0, 0, -10))
	for range 3 {
		c.Put("key", nil)
		c.Put("key", nil)
		c.Base()
		c.Now = c.Now.AddDate(0, 0, 1)
		c.Restored(archive.Forgotten)
	}
	full := &archive.Archive{Bucket: overQuota{c.Archive.Bucket}}
	prune := func(policy archive.Policy) error {
		plan, err := full.PlanPrune(t.Context(), policy, nil)
		kit.Must(t, err)
		_, err = full.Prune(t.Context(), plan, nil)
		return err
	}
	if err := prune(archive.Policy{Since: time.Now(), Daily: time.Now().AddDate(-1, 0, 0)}); !strings.Contains(hint.Of(err), "quota") {
		t.Errorf("with tiers: %v", err)
	}
	kit.Must(t, prune(archive.Policy{Since: time.Now()}))
	if lines, err := full.Lines(t.Context()); len(lines) != 1 {
		t.Errorf("%d timelines are left, %v", len(lines), err)
	}
}

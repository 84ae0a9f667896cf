package archive_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/archivetest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// overQuota is a store that refuses all uploads.
type overQuota struct{ bucket.Bucket }

func (overQuota) Put(context.Context, string, io.ReaderAt, int64) error { return syscall.EDQUOT }

// TestPruneFullStore checks that prune works in a store that never gets space, unless its policy leaves holes.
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

// fullDisk is a store that refuses uploads until a number of objects have been deleted.
type fullDisk struct {
	bucket.Bucket
	mu      sync.Mutex
	lacking int   // number of deletions before there is space
	deleted int   // number of deletions before the first upload
	stored  bool  // an upload has succeeded
	then    error // of uploads once there is space; nil: they succeed
}

func (d *fullDisk) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.deleted < d.lacking {
		return syscall.ENOSPC
	}
	if d.then != nil {
		return d.then
	}
	d.stored = true
	return d.Bucket.Put(ctx, name, body, size)
}

func (d *fullDisk) Delete(ctx context.Context, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.stored {
		d.deleted++
	}
	return d.Bucket.Delete(ctx, name)
}

// TestPruneMakesRoom prunes with tiers on a full disk. The result must be that of a disk with space, also if prune
// ends between its first deletions and their records, and runs again.
func TestPruneMakesRoom(t *testing.T) {
	t.Parallel()
	s := newSource(t).days(5)
	errKilled := errors.New("killed")
	for name, policy := range map[string]archive.Policy{
		"only changes are deleted": {Since: s.Now, Daily: copyDay(-1)},
		"snapshots are deleted":    {Since: s.Now, Monthly: copyDay(-1)},
	} {
		want := s.store.clone()
		s.prune(want, policy)
		for _, lacking := range []int{1, 2, 7} {
			for _, then := range []error{nil, errKilled} {
				store := s.store.clone()
				disk := &fullDisk{Bucket: withoutVersions{store}, lacking: lacking, then: then}
				a := &archive.Archive{Bucket: disk, Key: s.Archive.Key}
				plan, err := a.PlanPrune(t.Context(), policy, nil)
				kit.Must(t, err)
				if _, err := a.Prune(t.Context(), plan, nil); !errors.Is(err, then) {
					t.Fatalf("%s, space after %d deletions: %v", name, lacking, err)
				}
				if then != nil {
					s.prune(store, policy)
				}

				s.requireValid(store)
				if diff := cmp.Diff(want.names(), store.names()); diff != "" || disk.deleted > lacking+3 {
					t.Errorf("%s, space after %d deletions, then %v: %d deletions had no record\n%s", name, lacking, then, disk.deleted, diff)
				}
			}
		}
	}
}

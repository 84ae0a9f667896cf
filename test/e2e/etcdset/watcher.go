package etcdset

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Watcher caches the numbered keys, like a gateway that caches its routes. It reads them once, and then watches from the last
// revision that it has received. It only reads them again if etcd reports a compaction.
type Watcher struct {
	set *Set

	mu          sync.Mutex
	cached      []int
	revision    int64 // up to which the cache is complete; 0: the keys must be read
	compactions int
}

// Watch starts a watcher that runs until the test ends.
func (s *Set) Watch(t etcdtest.T) *Watcher {
	t.Helper()
	w := &Watcher{set: s}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			w.follow(ctx)
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	w.RequireCurrent(t)
	return w
}

// follow reads the keys if necessary, and applies changes until the watch fails. Only this goroutine changes w.revision.
func (w *Watcher) follow(ctx context.Context) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	if w.revision == 0 {
		answer, err := w.set.client.Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			return
		}
		w.mu.Lock()
		w.cached, w.revision = numbers(answer.Kvs), answer.Header.Revision
		w.mu.Unlock()
	}
	for answer := range w.set.client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(w.revision+1)) {
		w.apply(answer)
	}
}

func (w *Watcher) apply(answer clientv3.WatchResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if answer.CompactRevision != 0 {
		w.compactions++
		w.revision = 0
	}
	for _, event := range answer.Events {
		w.cached = slices.Compact(append(w.cached, numbers([]*mvccpb.KeyValue{event.Kv})...)) // a write may have been repeated
		w.revision = event.Kv.ModRevision
	}
}

// Compactions returns how often etcd has reported a compaction to the watcher.
func (w *Watcher) Compactions() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.compactions
}

// RequireCurrent waits until the cache has exactly the expected writes.
func (w *Watcher) RequireCurrent(t etcdtest.T) {
	t.Helper()
	eventually(t, func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.revision == 0 || !slices.Equal(w.cached, w.set.written) {
			return fmt.Errorf("at revision %d, the watcher has the writes\n%v, want\n%v", w.revision, w.cached, w.set.written)
		}
		return nil
	})
}

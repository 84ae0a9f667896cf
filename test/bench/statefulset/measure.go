package main

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const snapshot = "snap.db"

// bench is a StatefulSet, and a workstation with its snapshot.
type bench struct {
	*etcdset.Set
	t     etcdtest.T
	work  *lab.Workstation
	saved etcdset.Mark // the state in the snapshot
}

// setUp installs a layout, writes size bytes, and saves the snapshot.
func setUp(t etcdtest.T, c *etcdset.Cluster, layout etcdset.Layout, programs map[string]string, size int) *bench {
	// The grace period is the default of Kubernetes, as in the charts.
	b := &bench{Set: c.Install(t, layout, etcdset.Values{"gracePeriod": 30}), t: t, work: c.Lab.Workstation(t, programs)}
	value := make([]byte, 256<<10)
	for n := range size / len(value) {
		_, _ = rand.Read(value) // it never fails
		_, err := b.Client().Put(t.Context(), "/ballast/"+strconv.Itoa(n), string(value))
		must(t, err)
	}
	b.saved = b.Write(t, 10)
	b.RequireWrites(t)
	stream, err := b.Client().SnapshotWithVersion(t.Context())
	must(t, err)
	file, err := os.Create(b.work.Path(snapshot))
	must(t, err)
	_, err = io.Copy(file, stream.Snapshot)
	must(t, errors.Join(err, stream.Snapshot.Close(), file.Close()))
	return b
}

// measure restores the snapshot while a client writes, and checks the result.
func (b *bench) measure(restore func()) (m measurement) {
	b.Write(b.t, 10)
	restored, down := make(chan struct{}), make(chan time.Duration, 1)
	go func() { down <- b.longestPause(restored) }()
	began := time.Now()
	restore()
	b.AwaitReady(b.t)
	m.whole = time.Since(began)
	close(restored)
	m.down = <-down
	b.Expect(b.saved)
	b.RequireWrites(b.t)
	b.t.Logf("%s: %.1f s without writes, %.1f s in all", b.Layout, m.down.Seconds(), m.whole.Seconds())
	return m
}

// longestPause writes ten times per second, until a write succeeds after restored is closed. It returns the longest time between
// two successful writes.
func (b *bench) longestPause(restored <-chan struct{}) (longest time.Duration) {
	last := time.Now()
	for tick := time.Tick(100 * time.Millisecond); b.t.Context().Err() == nil; <-tick {
		ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
		_, err := b.Client().Put(ctx, "/probe", "")
		cancel()
		if err != nil {
			continue
		}
		longest, last = max(longest, time.Since(last)), time.Now()
		select {
		case <-restored:
			return longest
		default:
		}
	}
	return longest
}

func (b *bench) restoreWithPlugin() {
	b.work.Must(b.t, plugin, "restore", snapshot, "--yes", "--statefulset", b.Target(), "--image", etcdset.ReleaseImage)
}

//go:build e2e

package e2e

import (
	"cmp"
	"flag"
	"strconv"
	"sync"
	"testing"

	"golang.org/x/sync/semaphore"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// room returns a semaphore for the clusters that the machine can run in parallel, and its size: -parallel
// clusters with one node each.
var room = sync.OnceValues(func() (*semaphore.Weighted, int64) {
	size, err := strconv.ParseInt(flag.Lookup("test.parallel").Value.String(), 10, 64)
	if err != nil {
		panic(err) // the flag is a number
	}
	return semaphore.NewWeighted(size), size
})

// takeRoom waits until there is room for a cluster, and releases it after the test has deleted the cluster.
// A cluster with three nodes needs as much as two clusters with one node, because nodes wait most of the
// time.
func takeRoom(t *testing.T, o lab.Options) {
	t.Helper()
	s, size := room()
	need := min(int64(cmp.Or(o.Nodes, 1)+o.Workers+o.EtcdHosts+1)/2, size)
	kit.Must(t, s.Acquire(t.Context(), need))
	t.Cleanup(func() { s.Release(need) })
}

//go:build e2e

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// The nodes, pods, Services and the S3 server have only IPv6 addresses. The cluster is restored, and
// rebuilt on a machine with another address.
func TestIPv6(t *testing.T) {
	a := install(t, setUp(t, lab.Options{IPv6: true}))
	a.must(t, plugin, "archive", "keep-pki", archiveURL, "--yes")
	a.save(t)
	a.node.CopyTo(t, snapshot, a.work.Path("snapshot.db"))
	a.must(t, plugin, "restore", a.work.Path("snapshot.db"), "--yes")
	a.requireRestored(t)
	a.await(t, a.revision(t))

	a.informer.Close() // the cluster that it watches is about to be destroyed
	a.Replace(t, 211, a.node)
	a.must(t, plugin, append([]string{
		"rebuild", archiveURL, "--assert-destroyed", "cp1", "--yes", strings.TrimSpace(anyMachine),
	}, a.Workstation(t, nil).SSH()...)...)
	a.connect(t)
	a.eventually(t, func(ctx context.Context) error { return a.informer.Check(ctx, before()) })
	a.requireAlive(t)
	a.must(t, plugin, "check")
}

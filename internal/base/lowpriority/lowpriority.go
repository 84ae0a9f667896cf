// Package lowpriority keeps background work, such as copying a snapshot to the nodes and unpacking it there,
// from slowing down the cluster: it lowers the CPU priority of this process, and removes files from the page
// cache that are not needed again. It also reads files into the page cache before urgent work needs them.
package lowpriority

import (
	"context"

	"github.com/etcd-restore/etcd-restore/internal/base/urgent"
)

// UnlessUrgent is like Begin, but does nothing while the cluster is down.
func UnlessUrgent(ctx context.Context) (end func()) {
	if urgent.Is(ctx) {
		return func() {}
	}
	return Begin()
}

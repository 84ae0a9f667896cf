// Command etcdctl-snapshot-x saves, inspects and restores etcd snapshots.
package main

import (
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
)

func main() {
	ctx := task.SignalContext()
	os.Exit(snapshotx.Run(ctx, snapshotx.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, os.Args[1:]))
}

// Command etcdctl-snapshot-x saves, inspects and restores etcd snapshots.
package main

import (
	"os"

	"github.com/etcd-restore/etcd-restore/internal/base/signals"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
)

func main() {
	ctx := signals.Context()
	os.Exit(snapshotx.Run(ctx, snapshotx.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, os.Args[1:]))
}

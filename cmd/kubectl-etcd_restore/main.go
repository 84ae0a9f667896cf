// Command kubectl-etcd_restore restores the etcd of a kubeadm cluster. As a plugin
// of kubectl it is kubectl etcd-restore.
package main

import (
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/headroom"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
)

func main() {
	headroom.Keep()
	ctx := task.SignalContext()
	os.Exit(etcdrestore.Run(ctx, etcdrestore.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, os.Args[1:]))
}

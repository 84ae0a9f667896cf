// Command democluster shows a backup, a restore and a recovery on a real kubeadm cluster with one node in the lab. It
// runs the commands of a user on a terminal, and checks each result. To run it, as root: make demo-cluster
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	picture := flag.String("svg", "", "write a picture of the recovery to this `file`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := etcdtest.Run(ctx, logf, func(t etcdtest.T) { play(t, *picture) })
	if err != nil {
		fmt.Fprintf(os.Stderr, "\nDEMO FAILED: %v\n", err)
		os.Exit(1)
	}
}

func logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
}

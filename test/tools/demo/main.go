// Command demo shows the main purpose of etcd-restore with real servers. An etcd of three members with TLS permanently
// loses two of them, and is restored from a snapshot. Then it loses all three with their disks, and is restored from an
// archive. The demo prints the commands that a user would type, and checks each result. To run it: make demo
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := etcdtest.Run(ctx, logf, play)
	if err != nil {
		fmt.Fprintf(os.Stderr, "\nDEMO FAILED: %v\n", err)
		os.Exit(1)
	}
}

// logf prints the ends of the servers' logs after a failure.
func logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
}

// play runs all scenes.
func play(t etcdtest.T) {
	s := newStage(t)
	s.boot()
	watch := s.openWatch()
	saved := s.save()
	highest := s.carryOn()
	s.destroy()
	s.restore()
	s.bootRestored()
	s.prove(saved, highest, watch)

	stop := s.archive()
	keys := s.writeOn()
	s.destroyAll()
	stop()
	s.restoreArchived(keys)
	s.curtain()
}

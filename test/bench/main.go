// Command bench compares etcdctl-snapshot-x with etcdutl, etcdctl and cp in one run on the same machine. The programs run
// alternately, and bench prints medians and ratios. It needs about 20 GB of disk space, and root for the group "reflink",
// which needs a file system that shares blocks.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"

	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	o := fixture.TwoGiB()
	rounds := flag.Int("rounds", 5, "how often each contestant runs")
	dir := flag.String("dir", os.TempDir(), "directory for temporary files")
	only := flag.String("only", "", "run one group: "+groupNames())
	flag.IntVar(&o.Keys, "keys", o.Keys, "live keys in the database")
	flag.Int64Var(&o.Bytes, "bytes", o.Bytes, "approximate size of the database")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		b := newBench(t, *dir, *rounds, note)
		note("creating the snapshot")
		b.options = o
		b.snapshot = b.generate("snapshot.db", 0)
		b.sources = []string{b.snapshot}
		describeMachine(b, o)
		for _, g := range groups() {
			if *only == "" || *only == g.name {
				b.compare(g)
			}
		}
	})
	if err != nil {
		note("error: %v", err)
		os.Exit(1)
	}
}

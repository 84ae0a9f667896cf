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
	only := flag.String("only", "", "run only these groups, separated by commas: "+groupNames())
	flag.IntVar(&o.Keys, "keys", o.Keys, "live keys in the database")
	flag.Int64Var(&o.Bytes, "bytes", o.Bytes, "approximate size of the database")
	diffKeys := flag.Int("diff-keys", 2_000_000, "live keys in the larger databases of the group diff")
	flag.Parse()
	selected, err := selectGroups(*only)
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err = etcdtest.Run(ctx, note, func(t etcdtest.T) {
		b := newBench(t, *dir, *rounds, note)
		b.diffKeys = *diffKeys
		describeMachine(b)
		for _, g := range selected {
			if !g.ownData && b.snapshot == "" {
				b.snapshot = b.generate("snapshot.db", o)
			}
			b.compare(g)
		}
	})
	if err != nil {
		note("error: %v", err)
		os.Exit(1)
	}
}

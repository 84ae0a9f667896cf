// Command downtime measures how long the API servers of a real cluster are not ready while a snapshot is restored: by hand,
// with the procedure on kubernetes.io, and with kubectl etcd-restore. The cluster has one or three control-plane nodes. Both
// ways are used alternately, with the same cluster and snapshot. downtime prints medians and ratios, for the small database
// of a new kubeadm cluster and for one of 2 GiB, most of which is in keys that no API server lists. It has the same
// requirements as test/lab, and needs 40 GB of disk space.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	nodes := flag.Int("nodes", 1, "1 or 3 control-plane nodes")
	rounds := flag.Int("rounds", 5, "how often each way restores each database")
	size := flag.Int64("bytes", 2<<30, "size of the large database")
	only := flag.String("only", "", "one database: tiny or large")
	plugin := flag.String("plugin", "bin/kubectl-etcd_restore", "the plugin; empty: by hand only")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		programs := map[string]string{}
		if *plugin != "" {
			file, err := filepath.Abs(*plugin)
			if err != nil {
				t.Fatalf("%v", err)
			}
			programs[pluginName] = file
		}
		c := setUp(t, *nodes, programs)
		var tiny, large result
		if *only != "large" {
			tiny = c.compare("tiny database", *rounds)
		}
		if *only != "tiny" {
			c.fill(*size)
			large = c.compare(fmt.Sprintf("database of %.1f GiB", float64(*size)/(1<<30)), *rounds)
		}
		c.report(tiny, large)
	})
	if err != nil {
		note("error: %v", err)
		os.Exit(1)
	}
}

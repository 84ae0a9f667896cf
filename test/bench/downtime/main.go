// Command downtime measures the whole way out of a disaster on a real cluster: from the first command until a new
// Deployment has a running pod, and the time in which API servers are not ready. It compares kubectl etcd-restore, over
// ssh and through helper pods, with the procedures on kubernetes.io. The cluster has one or three control-plane nodes. It
// has the small database of a new kubeadm cluster, and at last a large one. downtime has the same requirements as
// test/lab, and needs 40 GB of disk space.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	nodes := flag.Int("nodes", 1, "1 or 3 control-plane nodes")
	rounds := flag.Int("rounds", 5, "how often each row is measured")
	size := flag.Int64("bytes", 2<<30, "bytes that are written for the large database")
	plugin := flag.String("plugin", "bin/kubectl-etcd_restore", "the plugin")
	logs := flag.String("logs", "", "`DIR` for the output of each command, with times, and the report of each restore")
	only := regexp.MustCompile("")
	flag.Func("only", "`REGEXP` for the rows, such as 'quorum/ssh|status' (default: all)", func(text string) (err error) {
		only, err = regexp.Compile(text)
		return err
	})
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	all := &results{}
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		file, err := filepath.Abs(*plugin)
		if err != nil {
			t.Fatalf("%v", err)
		}
		c := setUp(t, *nodes, map[string]string{pluginName: file})
		c.logs = *logs
		for _, group := range byState(rows(*nodes, *size), only) {
			for _, r := range slices.Repeat(group, *rounds) {
				all.add(r.name(), c.measure(r))
			}
		}
	})
	if err := errors.Join(err, all.print(*nodes)); err != nil {
		note("error: %v", err)
		os.Exit(1)
	}
}

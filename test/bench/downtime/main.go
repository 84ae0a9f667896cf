// Command downtime measures the whole way out of a disaster on a real cluster: from the first command until a client has
// started a new pod. It compares kubectl etcd-restore with a prepared script. It has the same requirements as test/lab, and
// the row "large" needs 40 GB of disk space. test/bench/README.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	if err := run(); err != nil {
		note("error: %v", err)
		os.Exit(1)
	}
}

func note(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

func run() error {
	nodes := flag.Int("nodes", 1, "1 or 3 control-plane nodes")
	rounds := flag.Int("rounds", 5, "how often each row is measured")
	size := flag.Int64("bytes", 2<<30, "size of the database in the row large")
	plugin := flag.String("plugin", "bin/kubectl-etcd_restore", "the plugin")
	peer := flag.String("peer", "", "absolute `PATH` of another tool that ends a lost quorum; it gets the members as NAME=PEER-URL,...")
	logs := flag.String("logs", "", "`DIR` for the output of each command, with times, and the journals of the nodes")
	states := flag.String("rows", "", "`LIST` such as member,data,quorum,quorum-500,data-500 (default: all)")
	sides := flag.String("sides", "", "`LIST` of the plugin's ssh, pods, link and node, and of script, script-apiserver, guide and peer (default: all)")
	flag.Parse()

	possible := rows(*nodes, *size)
	if *peer == "" {
		possible = slices.DeleteFunc(possible, func(r row) bool { return r.side == sidePeer })
	}
	groups, err := selectRows(possible, *states, *sides)
	if err != nil {
		return err
	}
	if _, err := os.Stat(*plugin); err != nil {
		return err
	}
	if *logs != "" {
		if err := os.MkdirAll(*logs, 0o755); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	all := &results{}
	err = etcdtest.Run(ctx, note, func(t etcdtest.T) {
		c := setUp(t, *nodes, *plugin, *peer, *logs)
		for _, group := range groups {
			for i := range *rounds {
				c.round(i+1, group, all)
			}
		}
	})
	return errors.Join(err, all.print(*nodes))
}

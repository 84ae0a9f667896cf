// Command undo compares the time that undo takes for a deleted namespace with that of kubectl apply --server-side for
// the same objects. It runs a real API server, and needs the programs of test/lab/lab build.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kubetest"
)

func main() {
	objects := flag.Int("objects", 10_000, "number of ConfigMaps, of 1 KB each")
	rounds := flag.Int("rounds", 3, "how often each program restores them")
	latency := flag.Duration("latency", 0, "time that each request takes longer")
	plugin := flag.String("plugin", "bin/kubectl-etcd_restore", "the plugin")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	note := func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
	err := etcdtest.Run(ctx, note, func(t etcdtest.T) {
		program, err := filepath.Abs(*plugin)
		if err != nil {
			t.Fatalf("%v", err)
		}
		compare(t, program, *objects, *rounds, *latency)
	})
	stop()
	if err != nil {
		note("%v", err)
		os.Exit(1)
	}
}

func compare(t etcdtest.T, plugin string, objects, rounds int, latency time.Duration) {
	c := kubetest.Start(t)
	kubeconfig := c.Kubeconfig
	if latency > 0 {
		kubeconfig = c.Proxy(t, latency, nil)
	}
	var manifest strings.Builder
	manifest.WriteString(`{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}`)
	for n := range objects {
		fmt.Fprintf(&manifest, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c%d", "namespace": "shop"}, "data": {"text": %q}}`, n, strings.Repeat("x", 1000))
	}
	file := c.Write(t, "shop.json", manifest.String())
	var source string
	var applies, undos []float64
	for range rounds {
		applies = append(applies, measure(t, c, objects, "kubectl", "apply", "--server-side", "-f", file, "--kubeconfig", kubeconfig))
		if source == "" {
			source = c.Snapshot(t)
		}
		undos = append(undos, measure(t, c, objects, plugin, "undo", source, "namespaces/shop", "--yes", "--kubeconfig", kubeconfig))
	}
	slices.Sort(applies)
	slices.Sort(undos)
	fmt.Printf("| %d objects, latency %s | seconds | ratio |\n|---|---|---|\n", objects, latency)
	fmt.Printf("| `kubectl apply --server-side` | %.1f (%.1f–%.1f) | |\n", applies[rounds/2], applies[0], applies[rounds-1])
	fmt.Printf("| **`undo`** | %.1f (%.1f–%.1f) | %.2f |\n", undos[rounds/2], undos[0], undos[rounds-1], undos[rounds/2]/applies[rounds/2])
}

// measure removes the namespace from etcd, and returns the seconds that a program takes to create it again.
func measure(t etcdtest.T, c *kubetest.Cluster, objects int, program string, args ...string) float64 {
	const configMaps = "/registry/configmaps/shop/"
	etcd := c.Etcd.Client(t)
	if _, err := etcd.Txn(t.Context()).Then(clientv3.OpDelete(configMaps, clientv3.WithPrefix()), clientv3.OpDelete("/registry/namespaces/shop")).Commit(); err != nil {
		t.Fatalf("%v", err)
	}
	c.Must(t, "", "kubectl", "get", "configmaps", "-n", "shop") // waits until the API server's cache has noticed
	start := time.Now()
	c.Must(t, "", program, args...)
	seconds := time.Since(start).Seconds()
	if got, err := etcd.Get(t.Context(), configMaps, clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || got.Count != int64(objects) {
		t.Fatalf("%s has not created all objects: %v, %v", program, got, err)
	}
	return seconds
}

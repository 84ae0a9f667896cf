package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/e2e/probe"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const (
	pluginName = "kubectl-etcd_restore"
	snapshot   = "/root/snap.db"
)

// cluster is the cluster for all rounds.
type cluster struct {
	t        etcdtest.T
	nodes    []*lab.Node
	node     *lab.Node          // the first node
	ready    []*probe.Readiness // of the API server of each node
	work     *lab.Workstation
	objects  *probe.Objects // through the load balancer
	image    string         // for pods that do nothing
	logs     string         // directory; "" for no logs
	balancer string         // its address
	filled   int64          // bytes that fill has written

	row   string // name of the current row
	parts []part // of the current round
}

func setUp(t etcdtest.T, nodes int, programs map[string]string) *cluster {
	l := lab.Up(t, lab.Options{Nodes: nodes, Quota: 8 << 30, Programs: programs})
	c := &cluster{t: t, nodes: l.Nodes(), node: l.Node(1), balancer: l.Address(t, 1), work: l.Workstation(t, programs)}
	for _, n := range c.nodes {
		config, err := probe.Config(l.Kubeconfig(), n.Address(t))
		var ready *probe.Readiness
		if err == nil {
			ready, err = probe.Watch(t.Context(), config)
		}
		if err != nil {
			t.Fatalf("%v", err)
		}
		t.Cleanup(ready.Close)
		c.ready = append(c.ready, ready)
		n.Write(t, "/opt/bin/"+runbookName, []byte(runbook), 0o755)
	}
	c.settle()
	config, err := probe.Config(l.Kubeconfig(), c.balancer)
	if err == nil {
		c.objects, err = probe.NewObjects(t.Context(), config, "downtime")
	}
	if err != nil {
		t.Fatalf("%v", err)
	}
	c.image = c.node.Image(t, "pause")
	c.work.Must(t, append([]string{pluginName, "status"}, c.work.SSH()...)...) // the program stays on the nodes
	return c
}

// settle waits until the API servers have been ready for a while.
func (c *cluster) settle() { c.awaitReady(8 * time.Second) }

// patience limits each wait for the cluster.
const patience = 5 * time.Minute

// awaitReady waits until all API servers have been ready for the time steady.
func (c *cluster) awaitReady(steady time.Duration) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	for _, ready := range c.ready {
		if err := ready.WaitReady(ctx, steady); err != nil {
			c.t.Fatalf("%v", err)
		}
	}
}

// awaitUnready waits until the API server of a node is not ready.
func (c *cluster) awaitUnready(node int) {
	c.await(func(context.Context) error {
		if c.ready[node].Now() {
			return fmt.Errorf("the API server of %s is ready", c.nodes[node].Name)
		}
		return nil
	})
}

// awaitUnknown waits until Kubernetes has noticed that the kubelet of a node does not report.
func (c *cluster) awaitUnknown(n *lab.Node) {
	c.node.Must(c.t, "kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "wait", "node/"+n.Name, "--for=condition=Ready=Unknown", "--timeout", patience.String())
}

// await calls ask until it succeeds.
func (c *cluster) await(ask func(context.Context) error) {
	if err := lab.Eventually(c.t.Context(), patience, ask); err != nil {
		c.t.Fatalf("%v", err)
	}
}

// takeSnapshot saves a snapshot, and copies it to all nodes and the workstation, without a network.
func (c *cluster) takeSnapshot() {
	c.node.Must(c.t, "rm", "-f", snapshot)
	c.node.Snapshot(c.t, snapshot)
	c.work.Copy(c.t, c.node, snapshot, "snap.db")
	for _, n := range c.nodes[1:] {
		c.node.CopyTo(c.t, snapshot, n.Disk(snapshot))
	}
}

// dataDir returns the current data directory of a node's etcd.
func (c *cluster) dataDir(n *lab.Node) string {
	lines := strings.Split(n.Manifests(c.t)["etcd.yaml"], "\n")
	for i, line := range lines {
		if strings.TrimSpace(line) == "name: etcd-data" && i >= 2 && strings.Contains(lines[i-2], "path:") {
			return strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(lines[i-2]), "path:"))
		}
	}
	c.t.Fatalf("no data directory in etcd's manifest")
	return ""
}

// clean deletes the data of earlier rounds, which would fill the disk. It keeps the barriers.
func (c *cluster) clean() {
	for _, n := range c.nodes {
		n.Shell(c.t, `for dir in /var/lib/etcd /var/lib/etcd-* /var/lib/etcd.*; do
			[[ ! -f $dir/member/snap/db || $dir == "$1" ]] || rm -rf "$dir"
		done`, c.dataDir(n))
	}
}

// size returns the size of the snapshot in bytes.
func (c *cluster) size() string {
	return strings.TrimSpace(c.node.Must(c.t, "stat", "-c", "%s", snapshot))
}

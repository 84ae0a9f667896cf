package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/test/bench/cputime"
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
	lab      *lab.Lab
	nodes    []*lab.Node
	node     *lab.Node          // the first node
	ready    []*probe.Readiness // of the API server of each node
	work     *lab.Workstation
	meter    *cputime.Meter
	objects  *probe.Objects   // through the load balancer
	direct   []*probe.Objects // through the API server of each node
	image    string           // for pods that do nothing
	peer     string           // see runPeer
	logs     string           // directory; "" for no logs
	balancer string           // its address

	logName string // of the current repair
	parts   []part // of the current repair
}

func setUp(t etcdtest.T, nodes int, plugin, peer, logs string) *cluster {
	programs := map[string]string{pluginName: plugin}
	l := lab.Up(t, lab.Options{Nodes: nodes, Systemd: true, Quota: 8 << 30, Programs: programs})
	c := &cluster{
		t: t, lab: l, nodes: l.Nodes(), node: l.Node(1), balancer: l.Address(t, 1), work: l.Workstation(t, programs),
		peer: peer, logs: logs, logName: "setup", meter: cputime.Start(t),
	}
	for _, n := range c.nodes {
		ready, err := probe.Watch(t.Context(), c.config(n.Address(t)))
		c.must(err)
		t.Cleanup(ready.Close)
		c.ready = append(c.ready, ready)
	}
	c.installScript()
	_, err := os.Stat(c.initialSnapshot())
	reused := err == nil
	if reused {
		c.heal()
	}
	c.objects = c.connect(c.balancer)
	for _, n := range c.nodes {
		c.direct = append(c.direct, c.connect(n.Address(t)))
	}
	if !reused {
		c.takeSnapshot(c.initialSnapshot())
	}
	c.image = c.node.Image(t, "pause")
	c.inspect("status") // the program stays on the nodes
	t.Logf("the cluster is ready")
	return c
}

func (c *cluster) must(err error) {
	if err != nil {
		c.t.Fatalf("%v", err)
	}
}

func (c *cluster) config(address string) *rest.Config {
	config, err := probe.Config(c.lab.Kubeconfig(), address)
	c.must(err)
	return config
}

func (c *cluster) connect(address string) (objects *probe.Objects) {
	c.await(func(ctx context.Context) (err error) {
		objects, err = probe.NewObjects(ctx, c.config(address), "downtime")
		return err
	})
	return objects
}

// onEach runs a script on nodes simultaneously. It must succeed.
func (c *cluster) onEach(nodes []*lab.Node, script string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	var all errgroup.Group
	for _, n := range nodes {
		all.Go(func() error {
			return etcdtest.Run(ctx, c.t.Logf, func(t etcdtest.T) { n.Shell(t, script) })
		})
	}
	c.must(all.Wait())
}

// patience limits each wait for the cluster.
const patience = 2 * time.Minute

// settle waits until all API servers are ready.
func (c *cluster) settle() { c.must(c.waitReady(patience)) }

// waitReady waits until all API servers have been ready for as long as the load balancer needs to notice it.
func (c *cluster) waitReady(timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	for _, ready := range c.ready {
		if err := ready.WaitReady(ctx, 1500*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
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

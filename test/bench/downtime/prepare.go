package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// prepare brings the healthy cluster into a state, and returns what it contained before.
func (c *cluster) prepare(s state) content {
	c.resize(s.bytes)
	c.clean()
	if len(c.nodes) > 1 {
		c.listMembers(s.outdatedList)
	}
	c.restartKubelets()
	c.settle()
	last := c.status(c.nodes[len(c.nodes)-1]).Header
	before := content{marker: fmt.Sprint("round-", time.Now().Unix()), objects: c.countObjects(c.node), cluster: last.ClusterId, last: last.MemberId}
	c.await(func(ctx context.Context) error { return c.direct[0].Set(ctx, markerName, before.marker) })
	if s.restore {
		c.takeSnapshot(c.work.Path("snap.db"))
	}
	c.log(fmt.Sprintf("the database has %d bytes", c.status(c.node).DbSize))
	// The disk of the nodes is a sparse file, which only fstrim shrinks.
	c.log(c.lab.Host(c.t, patience, `sync; fstrim "$1/nodes" 2>&1 || true; df -h "$1"; uptime`))
	if s.cause != nil {
		s.cause(c)
	}
	return before
}

// resize gives the database about that size. 0 is the size of a new cluster.
func (c *cluster) resize(bytes int64) {
	const tolerance = 50e6
	if c.status(c.node).DbSize > bytes+2*tolerance {
		c.reset()
	}
	if c.status(c.node).DbSize < bytes-tolerance {
		c.fill(bytes)
	}
}

// clean deletes the data, uploads and records of earlier rounds. The plugin's program stays on the nodes.
func (c *cluster) clean() {
	for _, n := range c.nodes {
		n.Shell(c.t, `for path in /var/lib/etcd* /var/lib/.etcd* /var/lib/etcd-restore/* "$2"; do
			case $path in
			"$1" | /var/lib/etcd-restore | /var/lib/etcd-restore/bin) ;;
			*) rm -rf "$path" ;;
			esac
		done`, c.dataDir(n), snapshot)
	}
}

// restartKubelets ends the backoffs of the previous round. It waits until each kubelet has its pods from the API server, and
// the control plane runs.
func (c *cluster) restartKubelets() {
	c.onEach(c.nodes, `systemctl restart kubelet
		client=/etc/kubernetes/pki/apiserver-kubelet-client
		until curl -sk -m 5 --cert $client.crt --key $client.key https://127.0.0.1:10250/pods | grep -q kube-proxy; do sleep 0.2; done
		until (($(crictl ps -q --name '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$' | wc -l) == 4)); do sleep 0.2; done`)
}

// takeSnapshot saves a snapshot to a file on this machine. Only a single node keeps a copy, for "node restore".
func (c *cluster) takeSnapshot(file string) {
	c.node.Snapshot(c.t, snapshot)
	c.node.CopyTo(c.t, snapshot, file)
	if len(c.nodes) > 1 {
		c.must(os.Remove(c.node.Disk(snapshot)))
	}
}

// initialSnapshot returns the path of a snapshot of the new cluster. It is deleted with the lab.
func (c *cluster) initialSnapshot() string {
	return filepath.Join(c.lab.Dir(), "nodes", c.node.Name, "initial.db")
}

// reset restores the initial snapshot.
func (c *cluster) reset() {
	c.t.Logf("restoring the initial snapshot")
	c.clean()
	c.work.Must(c.t, "cp", c.initialSnapshot(), "snap.db")
	script("restore")(c)
	c.settle()
	// The plugin may have moved the data directory since that snapshot.
	c.node.Shell(c.t, `k="kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system"
		$k get configmap kubeadm-config -o yaml | sed "s,dataDir: .*,dataDir: $1," | $k replace -f -`, c.dataDir(c.node))
}

// heal resets the cluster if a failed or interrupted round has left it broken.
func (c *cluster) heal() {
	if c.waitReady(5*time.Second) == nil {
		return
	}
	c.inspect("resume") // an unfinished run may have moved the manifests
	c.reset()
}

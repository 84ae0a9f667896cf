package main

import (
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

const runbookName = "runbook"

// runbook contains the steps of "Restoring an etcd cluster" and "Replacing a failed etcd member" on kubernetes.io, as an
// experienced administrator would run them without any delay, on one node after the other. It is better than that page in
// three points: it raises the revision, it uses a new cluster token, and it waits until the containers have stopped,
// instead of a fixed time.
const runbook = `#!/bin/bash
set -euo pipefail
manifests=/etc/kubernetes/manifests away=/etc/kubernetes/away
case $1 in
stop)
	mkdir -p $away
	mv $manifests/*.yaml $away/
	# The kubelet notices that the manifests are missing, and stops the containers.
	while pgrep -x 'etcd|kube-apiserver|kube-controller|kube-scheduler' >/dev/null; do sleep 0.2; done
	;;
restore)
	snapshot=$2 old=$3 new=$4 name=$5 peer=$6 cluster=$7 token=$8
	etcdutl snapshot restore "$snapshot" --data-dir "$new" --name "$name" \
		--initial-cluster "$cluster" --initial-advertise-peer-urls "$peer" --initial-cluster-token "$token" \
		--bump-revision 1000000000 --mark-compacted >/dev/null 2>&1
	sed -i "s|path: $old\$|path: $new|" $away/etcd.yaml
	;;
empty)
	old=$2 cluster=$3
	rm -rf "$old"/member
	sed -i -e '/--initial-cluster-state=/d' \
		-e "s|^\( *- \)--initial-cluster=.*|\1--initial-cluster=$cluster\n\1--initial-cluster-state=existing|" $away/etcd.yaml
	;;
start) mv $away/*.yaml $manifests/ ;;
esac
`

// restoreByHand restores the snapshot, which all nodes have.
func restoreByHand(c *cluster) {
	token := "restored-" + time.Now().Format("150405")
	var old []string
	for _, n := range c.nodes {
		old = append(old, c.dataDir(n))
	}
	c.part("stop", func() {
		for _, n := range c.nodes {
			n.Must(c.t, runbookName, "stop")
		}
	})
	c.part("restore", func() {
		for i, n := range c.nodes {
			n.Must(c.t, runbookName, "restore", snapshot, old[i], "/var/lib/etcd-"+token, n.Name, c.peer(n), c.members(), token)
		}
		for _, n := range c.nodes {
			n.Must(c.t, runbookName, "start")
		}
	})
}

// salvageByHand saves a snapshot from the first member, which has no quorum, and restores it.
func salvageByHand(c *cluster) {
	c.part("save", c.takeSnapshot)
	restoreByHand(c)
}

// replaceByHand replaces the third member, and waits until the API server of its node is ready.
func replaceByHand(c *cluster) {
	n := c.nodes[2]
	old := c.dataDir(n)
	c.part("stop", func() { n.Must(c.t, runbookName, "stop") })
	c.part("replace", func() {
		for line := range strings.Lines(c.node.Must(c.t, lab.Etcdctl("member", "list")...)) {
			if id, _, _ := strings.Cut(line, ","); strings.Contains(line, c.peer(n)) {
				c.node.Must(c.t, lab.Etcdctl("member", "remove", id)...)
			}
		}
		c.node.Must(c.t, lab.Etcdctl("member", "add", n.Name, "--peer-urls", c.peer(n))...)
		n.Must(c.t, runbookName, "empty", old, c.members())
		n.Must(c.t, runbookName, "start")
		c.awaitReady(time.Millisecond)
	})
}

func (c *cluster) peer(n *lab.Node) string { return "https://" + n.Address(c.t) + ":2380" }

// members returns all members in the form of etcd's flag --initial-cluster.
func (c *cluster) members() string {
	var all []string
	for _, n := range c.nodes {
		all = append(all, n.Name+"="+c.peer(n))
	}
	return strings.Join(all, ",")
}

// noteDataDir corrects kubeadm's configuration after a restore by hand. Otherwise the next recover would end with that step.
func (c *cluster) noteDataDir() {
	c.node.Shell(c.t, `k="kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system"
		$k get configmap kubeadm-config -o yaml | sed "s,dataDir: .*,dataDir: $1," | $k replace -f -`, c.dataDir(c.node))
}

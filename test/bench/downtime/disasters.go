package main

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// outageTime is how long an outage has lasted when its repair begins. No real one is noticed sooner.
const outageTime = 20 * time.Second

func loseMember(c *cluster) {
	c.loseData(c.nodes[2])
	c.awaitUnready(2)
}

func loseQuorum(c *cluster) {
	c.loseData(c.nodes[1:]...)
	for i := range c.nodes {
		c.awaitUnready(i)
	}
}

// loseAllData leaves the first member with a new, empty cluster, so its API server may be ready.
func loseAllData(c *cluster) {
	c.loseData(c.nodes...)
	c.awaitUnready(1)
	c.awaitUnready(2)
}

// loseData deletes the data of members, and kills them. All other containers keep running. It waits until the kubelets have
// restarted the members, and these have crashed or serve an empty cluster, and until the outage has lasted for outageTime.
func (c *cluster) loseData(nodes ...*lab.Node) {
	c.leadFirst()
	noticed := time.After(outageTime)
	for _, n := range nodes {
		c.must(os.RemoveAll(n.Disk(c.dataDir(n) + "/member")))
	}
	c.onEach(nodes, `old=$(crictl ps -aq --name '^etcd$')
		crictl ps -q --name '^etcd$' | xargs -r crictl stop -t 0
		while ((SECONDS < 15)); do
			if crictl ps -q --state exited --name '^etcd$' | grep -qvF "$old"; then break; fi
			if curl -sf -m 1 http://127.0.0.1:2381/readyz; then break; fi
			sleep 0.2
		done`)
	<-noticed
}

// leadFirst makes the first member the leader. If a leader loses its data, its successor sends it a copy without any repair.
func (c *cluster) leadFirst() {
	first := c.status(c.node).Header.MemberId
	c.await(func(ctx context.Context) error {
		for _, n := range c.nodes {
			status := c.status(n)
			if status.Leader == first {
				return nil
			}
			if status.Leader == status.Header.MemberId {
				client := n.EtcdClient(c.t)
				_, err := client.MoveLeader(ctx, first)
				client.Close()
				return err
			}
		}
		return errors.New("etcd has no leader")
	})
}

var initialCluster = regexp.MustCompile(`--initial-cluster=\S+`)

// listMembers sets --initial-cluster of the third member. kubeadm lists the members at the time of a join, so only the newest
// member has a complete list. With such a list, an empty member can vote for a survivor, which brings the quorum back.
func (c *cluster) listMembers(outdated bool) {
	n := c.nodes[2]
	listed := c.nodes
	if outdated {
		listed = []*lab.Node{c.node, n}
	}
	current := initialCluster.FindString(n.Manifests(c.t)["etcd.yaml"])
	if len(strings.Split(current, ",")) == len(listed) {
		return
	}
	n.Shell(c.t, `node.sh stop etcd kube-apiserver; crictl pods -q --name '^etcd-' | xargs -r crictl rmp -f`)
	n.EditManifest(c.t, "etcd.yaml", func(text string) string {
		return strings.Replace(text, current, "--initial-cluster="+c.members(listed...), 1)
	})
	n.Must(c.t, "node.sh", "start")
	c.settle()
}

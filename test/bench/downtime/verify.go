package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// content identifies the data before a disaster.
type content struct {
	marker  string // value of the last write, and name of the client's Deployment
	objects int64  // that fill has written
	cluster uint64 // ID
	last    uint64 // ID of the last member
}

// verify checks that all members are in one cluster and have the data, and that the repair has caused that.
func (c *cluster) verify(r row, before content) {
	last := c.status(c.nodes[len(c.nodes)-1]).Header
	restored := last.ClusterId != before.cluster
	if !restored && last.MemberId == before.last {
		c.t.Fatalf("the member was not replaced")
	}
	if restored == r.rejoins && r.side != sidePeer { // --force-new-cluster keeps the ID
		c.t.Fatalf("the wrong repair has happened: the cluster ID was %x, and is %x", before.cluster, last.ClusterId)
	}
	for i, n := range c.nodes {
		if status := c.status(n); status.IsLearner || status.Header.ClusterId != last.ClusterId {
			c.t.Fatalf("%s is not a voting member of cluster %x", n.Name, last.ClusterId)
		}
		if got := c.countObjects(n); got != before.objects {
			c.t.Fatalf("%s has %d objects, want %d", n.Name, got, before.objects)
		}
		c.await(func(ctx context.Context) error { return hasMarker(ctx, c.direct[i], before.marker) })
	}
	if !r.rejoins && c.objects.Gone(c.t.Context(), before.marker) == nil {
		c.t.Fatalf("the client's pod has run before the restore, so the cluster was not down")
	}
}

// status returns the status of a node's member.
func (c *cluster) status(n *lab.Node) (status *clientv3.StatusResponse) {
	client := n.EtcdClient(c.t)
	defer client.Close()
	c.await(func(ctx context.Context) (err error) {
		status, err = client.Status(ctx, client.Endpoints()[0])
		return err
	})
	return status
}

// countObjects returns how many objects of fill a node's member has.
func (c *cluster) countObjects(n *lab.Node) int64 {
	client := n.EtcdClient(c.t)
	defer client.Close()
	var found *clientv3.GetResponse
	c.await(func(ctx context.Context) (err error) {
		found, err = client.Get(ctx, fillPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		return err
	})
	return found.Count
}

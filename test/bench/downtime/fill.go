package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	valueBytes = 6 << 10 // a rather large Kubernetes object
	perTxn     = 32      // below etcd's limits of 128 operations and 1.5 MiB
	writers    = 4
)

// fill writes this number of bytes below /bulk/, which API servers do not read. It uses more than ten thousand
// transactions, after which etcd deletes older parts of its log, as in any cluster that has run for a day.
func (c *cluster) fill(bytes int64) {
	client := c.node.EtcdClient(c.t)
	defer client.Close()
	began := time.Now()
	work, ctx := errgroup.WithContext(c.t.Context())
	keys := int(bytes / (valueBytes + 100))
	for w := range writers {
		work.Go(func() error {
			random := rand.NewChaCha8([32]byte{byte(w)})
			value := make([]byte, valueBytes)
			for at := w * perTxn; at < keys; at += writers * perTxn {
				var ops []clientv3.Op
				for i := at; i < min(at+perTxn, keys); i++ {
					_, _ = random.Read(value) // never fails
					ops = append(ops, clientv3.OpPut(fmt.Sprintf("/bulk/%d/%08d", c.filled, i), string(value)))
				}
				if _, err := client.Txn(ctx).Then(ops...).Commit(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := work.Wait(); err != nil {
		c.t.Fatalf("fill the database: %v", err)
	}
	c.t.Logf("wrote %d keys in %v", keys, time.Since(began).Round(time.Second))
}

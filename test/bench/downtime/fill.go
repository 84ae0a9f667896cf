package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

const (
	// fillPrefix belongs to a custom resource without a definition, so the API servers do not load its objects.
	fillPrefix = "/registry/example.com/applications/"
	perTxn     = 64 // below etcd's limits of 128 operations and 1.5 MiB
	perBatch   = 16 // transactions between two checks of the size
	writers    = 4
)

// fill writes objects until the database has that size.
func (c *cluster) fill(bytes int64) {
	client := c.node.EtcdClient(c.t)
	defer client.Close()
	began := time.Now()
	next := c.countObjects(c.node)
	for c.status(c.node).DbSize < bytes {
		work, ctx := errgroup.WithContext(c.t.Context())
		work.SetLimit(writers)
		for range perBatch {
			var puts []clientv3.Op
			for range perTxn {
				puts = append(puts, clientv3.OpPut(object(next)))
				next++
			}
			work.Go(func() error {
				return lab.Eventually(ctx, patience, func(ctx context.Context) error {
					_, err := client.Txn(ctx).Then(puts...).Commit()
					return err
				})
			})
		}
		c.must(work.Wait())
	}
	c.t.Logf("filled the database with %d objects in %v", next, time.Since(began).Round(time.Second))
}

// object returns an object of 1 to 30 kB. About a seventh of it is random, so that it compresses like real objects.
func object(number int64) (key, value string) {
	random := rand.New(rand.NewPCG(uint64(number), 1))
	settings := 5 + random.IntN(40)
	if number%20 == 0 {
		settings *= 5
	}
	namespace := fmt.Sprint("team-", number%97)
	name := fmt.Sprint("app-", number)
	text := fmt.Appendf(nil, `{"apiVersion":"example.com/v1","kind":"Application","metadata":{"name":%q,"namespace":%q,"uid":"%x"},"spec":{"env":[`,
		name, namespace, random.Uint64())
	for i := range settings {
		text = fmt.Appendf(text, `{"name":"SETTING_%d","valueFrom":{"secretKeyRef":{"key":"key-%x","name":"settings-%x","optional":false}}},`,
			i, random.Uint64(), random.Uint64())
	}
	return fillPrefix + namespace + "/" + name, string(text) + `{"name":"LAST"}]}}`
}

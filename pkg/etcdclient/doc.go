// Package etcdclient connects to each etcd member separately. A backup needs that, and etcd's own client hides
// it. Each endpoint has its own connection, its own status and its own errors, so that a member which is down
// or misconfigured does not affect the results of the other members.
//
//	c, err := Dial(ctx, Config{Endpoints: endpoints, …})
//	defer c.Close()
//	best, why, err := Best(c.Members(ctx))
//	saved, err := c.Save(ctx, best.Endpoint, "snapshot.db", SaveOptions{})
//
// It works with the servers of etcd 3.4 to 3.7.
//
// peers.go determines which members of a cluster have an address of this machine, and which of them are running.
package etcdclient

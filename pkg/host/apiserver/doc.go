// Package apiserver checks through the API server of this node that a restored etcd works. It also corrects
// restored data that nothing else corrects: the data directory in kubeadm's configuration, and the addresses
// of API servers that no longer exist.
//
//	c, err := Dial(node.AdminConfig(), Options{Server: local})
//	err = c.WaitReady(ctx)
//	err = c.Canary(ctx, revisionBefore)
//	_, err = c.SetDataDir(ctx, dir)
//	err = c.WaitEndpoints(ctx)
//
// Every request has its own time limit, so that a server that accepts connections but does not answer costs
// only seconds. WaitReady and WaitEndpoints try again until their context ends.
//
// access.go reaches the API server of the node that the program runs on.
package apiserver

package lab

import (
	"context"
	"errors"
	"net"
	"os"
	"runtime"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/linux"
)

// Dialer returns a function that connects to an IP address and port from the node's network, which reaches the pods.
func (n *Node) Dialer(t etcdtest.T) func(ctx context.Context, address string) (net.Conn, error) {
	t.Helper()
	node, err := os.Open("/run/netns/" + n.link(t))
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { node.Close() })
	return func(ctx context.Context, address string) (net.Conn, error) { return dialIn(ctx, node, address) }
}

func dialIn(ctx context.Context, namespace *os.File, address string) (net.Conn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer own.Close()
	if err := linux.EnterNetwork(namespace); err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	// The thread returns to its namespace. If it ended instead, the kernel would kill the commands that it has started.
	return conn, errors.Join(err, linux.EnterNetwork(own))
}

package nodeapi

import "context"

// The arguments of node switch.
const (
	SwitchStopEtcd     = "stop-etcd"
	SwitchStartKubelet = "start-kubelet"
)

// StopEtcd stops a member that does not serve, and its kubelet if it is a static pod.
func (c Client) StopEtcd(ctx context.Context) error {
	return c.do(ctx, request{args: command("switch", SwitchStopEtcd), timeout: workTimeout, repeat: replay})
}

// StartKubelet starts the kubelet unless it runs, and waits until it is healthy.
func (c Client) StartKubelet(ctx context.Context) error {
	return c.do(ctx, request{args: command("switch", SwitchStartKubelet), timeout: workTimeout, repeat: replay})
}

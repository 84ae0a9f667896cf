package nodeapi

import "context"

// SwitchStopEtcd is the argument of node switch.
const SwitchStopEtcd = "stop-etcd"

// StopEtcd stops a member that does not serve, and its kubelet if it is a static pod.
func (c Client) StopEtcd(ctx context.Context) error {
	return c.do(ctx, request{args: command("switch", SwitchStopEtcd), timeout: workTimeout, repeat: replay})
}

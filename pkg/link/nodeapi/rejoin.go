package nodeapi

import (
	"context"
	"io"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// Rejoin makes a node a new member of a cluster.
type Rejoin struct {
	Endpoints     []string // of the members that serve
	ClusterID     string
	OthersDataDir string // data directory of the other members; "" if it is not known
	Mode          string // --data-dir-mode; "" is the default
	Settings      settings.Settings
	ID            string // of the plan that PlanRejoin has returned
	StartKubelet  bool   // if it is stopped, when the old etcd is disabled
}

func (r Rejoin) arguments() arguments {
	args := command("rejoin").list("endpoints", r.Endpoints).flag("cluster-id", r.ClusterID).settings(r.Settings)
	return args.flag("others-data-dir", r.OthersDataDir).flag("data-dir-mode", r.Mode).when(r.StartKubelet, "start-kubelet")
}

// Job returns the job with a name.
func (r Rejoin) Job(name string) transport.Job {
	return r.arguments().with("--yes").flag("id", r.ID).job(name)
}

// PlanRejoin returns the plan of a rejoin.
func (c Client) PlanRejoin(ctx context.Context, r Rejoin) (noderejoin.Plan, error) {
	return invoke[noderejoin.Plan](ctx, c, invocation{args: r.arguments().with("--dry-run").json(), timeout: checkTimeout})
}

// ReachPeer lets the node connect to the peer URLs of another node. It refuses if the connection is blocked.
func (c Client) ReachPeer(ctx context.Context, urls []string) error {
	return c.do(ctx, request{name: "reach-peer", input: urls, timeout: Timeout})
}

// ListenAsPeer calls probe while the node listens at its peer port, and returns when the port is free again. If the link
// drops, the node stops listening, so ListenAsPeer calls probe once more.
func (c Client) ListenAsPeer(ctx context.Context, probe func()) error {
	return c.repeat(ctx, "peer-port", checkTimeout, func(ctx context.Context) error {
		input, open := io.Pipe()
		defer open.Close()

		ready := make(chan struct{})
		ended := make(chan error, 1)
		go func() {
			ended <- c.node.Run(ctx, transport.Command{
				Args:   commandLine(command("peer-port")),
				Stdin:  input,
				Stdout: onWrite(sync.OnceFunc(func() { close(ready) })),
			})
		}()

		select {
		case <-ready:
			probe()
			open.Close()
			return <-ended
		case err := <-ended:
			if err == nil { // it has no TCP port
				probe()
			}
			return err
		}
	})
}

// onWrite is a writer that calls a function, and discards the text.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

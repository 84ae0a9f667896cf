package nodeapi

import (
	"context"
	"io"
	"sync"

	"github.com/etcd-restore/etcd-restore/internal/protocol/settings"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// Rejoin makes a node a new member of a cluster.
type Rejoin struct {
	Endpoints     []string // of the members that serve
	ClusterID     string
	OthersDataDir string // data directory of the other members; "" if it is not known
	Mode          string // --data-dir-mode; "" is the default
	Settings      any    // a struct with settings, see package settings
	ID            string // of the plan that PlanRejoin has returned
}

func (r Rejoin) arguments() arguments {
	args := command("rejoin").list("endpoints", r.Endpoints).flag("cluster-id", r.ClusterID).with(settings.Arguments(settings.NodeRejoin, r.Settings)...)
	return args.flag("others-data-dir", r.OthersDataDir).flag("data-dir-mode", r.Mode)
}

// Job returns the job with a name.
func (r Rejoin) Job(name string) transport.Job {
	return r.arguments().with("--yes").flag("id", r.ID).job(name)
}

// PlanRejoin returns the plan of a rejoin.
func (c Client) PlanRejoin(ctx context.Context, r Rejoin) (noderejoin.Plan, error) {
	return ask[noderejoin.Plan](ctx, c, request{args: r.arguments().with("--dry-run").json(), timeout: checkTimeout})
}

// ReachPeer lets the node connect to the peer URLs of another node. It refuses if the connection is blocked.
func (c Client) ReachPeer(ctx context.Context, urls []string) error {
	return c.do(ctx, request{args: command("peer-port").positional(urls...), timeout: Timeout})
}

// ListenAsPeer lets the node listen at its peer port. stop returns when the port is free again.
func (c Client) ListenAsPeer(ctx context.Context) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	input, open := io.Pipe()
	ready, ended := make(chan struct{}), make(chan struct{})
	var failure error // valid after ended is closed
	go func() {
		defer close(ended)
		failure = c.node.Run(ctx, transport.Command{Args: commandLine(command("peer-port")), Stdin: input, Stdout: onWrite(sync.OnceFunc(func() { close(ready) }))})
	}()
	end := func() {
		cancel()
		open.Close()
	}
	select {
	case <-ready:
		return func() { end(); <-ended }, nil
	case <-ended: // without an error, it has no TCP port
		end()
		return func() {}, failure
	}
}

// onWrite is a writer that calls a function, and discards the text.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

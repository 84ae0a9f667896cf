package cluster

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// checkInbound returns an error if a member that serves cannot connect to the peer port of the node that rejoins.
// That node cannot test this by itself. facts has the same order as nodes.
func (o *RejoinOptions) checkInbound(ctx context.Context, nodes []transport.Node, facts []proof.Facts, target transport.Node, plan *noderejoin.Plan) error {
	defer o.Waiting("the other members to connect to " + target.Name())()
	stop, err := listenAsPeer(ctx, target)
	if err != nil {
		return err
	}
	defer stop()
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		if e := facts[i].Etcd; n == target || facts[i].Error != "" || e.Error != "" || e.Leader == "" || e.ClusterID != plan.ClusterID {
			continue
		}
		all.Go(func() {
			errs[i] = n.Run(ctx, transport.Command{Args: append([]string{"node", "peer-port", "--"}, plan.PeerURLs...)})
		})
	}
	all.Wait()
	for i, err := range errs {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isRefused(err):
			return err
		case err != nil:
			plan.Notes = append(plan.Notes, fmt.Sprintf("it is not known whether %s can connect to this node: %s", nodes[i].Name(), output.Clean(err.Error())))
		}
	}
	return nil
}

// listenAsPeer lets a node listen at its peer port. stop returns when the port is free again.
func listenAsPeer(ctx context.Context, n transport.Node) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	input, open := io.Pipe()
	ready, ended := make(chan struct{}), make(chan struct{})
	var failure error // valid after ended is closed
	go func() {
		defer close(ended)
		failure = n.Run(ctx, transport.Command{Args: []string{"node", "peer-port"}, Stdin: input, Stdout: onWrite(sync.OnceFunc(func() { close(ready) }))})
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

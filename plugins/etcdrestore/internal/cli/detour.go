package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// forwarder is a node that can open connections for this machine.
type forwarder interface {
	Name() string
	Forward(ctx context.Context, address string) (net.Conn, error)
}

// detour is the node through which a command reaches the API server. It is empty while the command connects directly.
type detour struct{ atomic.Pointer[forwarder] }

// node returns nil if there is no detour. d may be nil.
func (d *detour) node() forwarder {
	if d == nil || d.Load() == nil {
		return nil
	}
	return *d.Load()
}

// through returns a configuration whose connections begin at a node. TLS and the credentials stay on this machine.
func through(config *rest.Config, node forwarder) *rest.Config {
	config = rest.CopyConfig(config)
	config.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { return node.Forward(ctx, address) }
	return config
}

// askThrough asks the API server through the nodes, after AskKubernetes has failed with direct. Later requests of the command
// use the first node that gets an answer.
func (o *ClusterOptions) askThrough(ctx context.Context, nodes []transport.Node, direct error) (*topology.Kubernetes, error) {
	config, err := o.RESTConfig()
	if err != nil {
		return nil, direct
	}
	if o.detour == nil || !rest.IsConfigTransportTLS(*config) {
		return nil, direct
	}
	if isAnswer(direct) || errors.Is(direct, ErrProxy) {
		return nil, direct
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		node   forwarder
		answer *topology.Kubernetes
		err    error
	}

	results := make(chan result, len(nodes))
	asked := 0
	for _, n := range nodes {
		if node, can := n.(forwarder); can {
			asked++
			go func() {
				answer, err := o.askKubernetes(ctx, through(config, node), node)
				results <- result{node, answer, err}
			}()
		}
	}

	err = direct
	for range asked {
		r := <-results
		if r.err == nil || isAnswer(r.err) {
			o.detour.Store(&r.node)
			return r.answer, r.err
		}
		if request, is := errors.AsType[*url.Error](r.err); is {
			r.err = request.Err
		}
		err = fmt.Errorf("%w; through %s: %s", direct, r.node.Name(), r.err.Error()) // the diagnosis only uses direct
	}
	return nil, err
}

// isAnswer reports whether an error comes from an API server.
func isAnswer(err error) bool { return errors.As(err, new(apierrors.APIStatus)) }

package fleet

import (
	"context"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// HeadStart contains the requests of a survey. It can begin while the workstation still connects to other nodes, so that
// the waits for a host that is off, for an etcd that hangs and for the API server overlap.
type HeadStart struct {
	ctx     context.Context //nolint:containedctx // of the requests
	stop    context.CancelFunc
	timeout time.Duration // for the answer of a node
	begun   time.Time

	kubernetes *pending[kubernetesAnswer]
	mu         sync.Mutex
	nodes      map[transport.Node]*pending[topology.Answer]
}

type kubernetesAnswer struct {
	*topology.Kubernetes
	err error
}

// pending is the result of a function that runs in the background.
type pending[T any] struct {
	done  chan struct{}
	value T // valid after done is closed
}

func inBackground[T any](f func() T) *pending[T] {
	p := &pending[T]{done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.value = f()
	}()
	return p
}

func (p *pending[T]) wait() T {
	<-p.done
	return p.value
}

// NewHeadStart asks the API server. timeout is the time limit for each node. The caller has to call Stop.
func NewHeadStart(ctx context.Context, w Workstation, timeout time.Duration) *HeadStart {
	ctx, stop := context.WithCancel(ctx)
	h := &HeadStart{ctx: ctx, stop: stop, timeout: timeout, begun: time.Now(), nodes: map[transport.Node]*pending[topology.Answer]{}}
	h.kubernetes = inBackground(func() (a kubernetesAnswer) {
		a.Kubernetes, a.err = w.AskKubernetes(ctx)
		return a
	})
	return h
}

// Ask asks a node, unless it was asked before. It does not wait for the answer. It does nothing if h is nil.
func (h *HeadStart) Ask(n transport.Node) {
	if h != nil {
		h.request(n)
	}
}

func (h *HeadStart) request(n transport.Node) *pending[topology.Answer] {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.nodes[n] == nil {
		h.nodes[n] = inBackground(func() topology.Answer { return Ask(h.ctx, n, h.timeout) })
	}
	return h.nodes[n]
}

// answers returns the answers of these nodes, in their order.
func (h *HeadStart) answers(nodes []transport.Node) []topology.Answer {
	for _, n := range nodes {
		h.Ask(n)
	}
	all := make([]topology.Answer, len(nodes))
	for i, n := range nodes {
		all[i] = h.request(n).wait()
	}
	return all
}

// Stop ends the requests that have no answer yet. It does nothing if h is nil.
func (h *HeadStart) Stop() {
	if h != nil {
		h.stop()
	}
}

package pod

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Node is a control-plane node with a helper pod on it.
type Node struct {
	cluster *Cluster
	target  Target
	opts    Options
	build   *nodeprogram.Build

	mu      sync.Mutex
	name    string // name of the helper pod; "" if there is none
	uid     types.UID
	bare    bool // the program may be missing on the node
	checked bool // the helper pod has run the program
	more    bool // a request to create or delete a pod has failed, so there may be more helper pods
}

// Open creates the helper pod of a node and copies the program there. Close the node.
func (c *Cluster) Open(ctx context.Context, t Target, o Options) (*Node, error) {
	if t.Err != nil {
		return nil, t.Err
	}

	build, err := buildFor(o.Program, t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	o.Program.SHA256 = build.SHA256 // determines the path on this node

	n := &Node{cluster: c, target: t, opts: o, build: build}
	start := func() error {
		_, err := n.helper(ctx)
		return err
	}
	if err := RepeatStart(ctx, t.Name, start); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Name implements transport.Node.
func (n *Node) Name() string { return n.target.Name }

// helper returns the name of a helper pod that runs and has the program.
func (n *Node) helper(ctx context.Context) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.tryFallback(func() error {
		return n.tryImages(func() error { return n.prepare(ctx) })
	})
	return n.name, err
}

// prepare starts the helper pod, copies the program and checks that it works. It skips the steps that are done.
func (n *Node) prepare(ctx context.Context) error {
	if err := n.ensurePod(ctx); err != nil {
		return err
	}
	if err := n.equip(ctx); err != nil { // may replace the pod
		return err
	}
	if err := n.checkRoot(ctx); err != nil {
		return err
	}

	n.checked = true
	return nil
}

// ensurePod creates a helper pod if there is none, or if it is known to have ended. An error of the API server says
// nothing about the pod, because an API server that has just started refuses all requests.
func (n *Node) ensurePod(ctx context.Context) error {
	if n.name != "" {
		p, err := n.cluster.get(ctx, n.name, n.uid)
		switch {
		case err == nil && isRunning(p):
			return nil
		case err != nil && !apierrors.IsNotFound(err) && !errors.Is(err, errGone):
			return fmt.Errorf("%s: %w", n.Name(), err)
		}
		n.discardPod()
	}

	p, err := n.cluster.start(ctx, n.target, n.opts)
	if err != nil {
		n.more = true
		return err
	}

	n.name = p.Name
	n.uid = p.UID
	n.bare = true
	n.checked = false
	return nil
}

// discardPod deletes the helper pod, if there is one. If that fails, Close tries again.
func (n *Node) discardPod() {
	if n.name != "" && n.cluster.delete(n.name, n.uid) != nil {
		n.more = true
	}
	n.name = ""
	n.checked = false
}

// Run implements transport.Node.
func (n *Node) Run(ctx context.Context, c transport.Command) error {
	pod, err := n.helper(ctx)
	if err != nil {
		return err
	}

	program := n.opts.Program.Path()
	out := transport.NewOutcome(n.Name(), c.Stderr)
	code, err := n.cluster.container(pod).Agent(ctx, program, c, out)
	err = n.cluster.notRun(ctx, program, code, err)
	switch {
	case err == nil && code == 0:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, ErrImage): // the image was used to copy the program, so the program is missing
		n.mu.Lock()
		n.bare = true
		n.mu.Unlock()
		return hint.New(fmt.Errorf("%s: %w: %w", n.Name(), transport.ErrConnection, nodeprogram.RemovedError{Path: program}), "run it again")
	case err != nil:
		return fmt.Errorf("%s: %w", n.Name(), err)
	}
	return out.Err(code)
}

// ThroughServer marks nodes that can only be reached while an API server serves.
func (n *Node) ThroughServer() {}

// Leave implements transport.Node with a static pod, which needs no API server. A command
// on the node creates it, and waits until it runs.
func (n *Node) Leave(ctx context.Context, j transport.Job) error {
	n.mu.Lock() // another request may change the image
	text, err := json.Marshal(manifest(n.target, n.opts, j))
	n.mu.Unlock()
	if err != nil {
		return err
	}
	return n.Run(ctx, transport.Command{Args: []string{"node", "agent-pod", "leave", "--name", j.Name}, Stdin: bytes.NewReader(text), Once: transport.OnceOf(ctx)})
}

// Close implements transport.Node. It deletes the helper pods.
func (n *Node) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.more {
		defer n.cluster.sweepOwn(n.target.Name)
		n.more = false
	}

	if n.name == "" {
		return nil
	}
	if err := n.cluster.delete(n.name, n.uid); err != nil {
		return fmt.Errorf("%s: helper pod %s: %w", n.Name(), n.name, err)
	}
	n.name = ""
	return nil
}

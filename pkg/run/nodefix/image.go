package nodefix

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// planPull replaces the image of a component by a new copy from its registry.
func planPull(_ context.Context, n *Node, a decision.PullImage) (*Plan, error) {
	file, isUnit, err := n.Component(a.Component)
	if err != nil {
		return nil, err
	}
	if isUnit {
		return nil, fmt.Errorf("%s has no image, because systemd runs it", a.Component)
	}
	program, err := file.Manifest.Program(node.ProgramOf(a.Component))
	if err != nil {
		return nil, err
	}

	p := &Plan{
		Does: "remove the image " + program.Image + ", and pull it again",
		Do:   func(ctx context.Context, _ string) error { return n.pullAgain(ctx, a.Component, program.Image) },
	}
	p.State, p.Since = n.stateOf(a.Component)
	p.Effect = n.touching(a.Component)
	return p, nil
}

// pullAgain removes a component's pods and its image, and pulls that. The runtime keeps unpacked layers while a container uses them.
func (n *Node) pullAgain(ctx context.Context, component, image string) error {
	runtime, err := cri.Dial(n.Runtime.Endpoint)
	if err != nil {
		return err
	}
	defer runtime.Close()

	if err := runtime.Pull(ctx, image); err != nil { // otherwise the node would lose its only copy
		return hint.New(fmt.Errorf("%s was not removed, because it cannot be pulled: %w", image, err), "make its registry reachable, or replace the image by hand")
	}

	pods, err := podsOf(ctx, runtime, n.Facts, component)
	if err != nil {
		return err
	}
	for _, p := range pods {
		if err := runtime.Stop(ctx, p, stopGrace); err != nil {
			return err
		}
		if err := runtime.Remove(ctx, p); err != nil {
			return err
		}
	}

	if err := runtime.RemoveImage(ctx, image); err != nil {
		return err
	}
	return runtime.Pull(ctx, image)
}

package controlplane

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// errNoSandbox is returned if the kubelet ignores a manifest. Another attempt may help.
var errNoSandbox = errors.New("the kubelet does not create a pod from its manifest")

// Start enables pods and waits until their containers are running. It does not check that they are ready.
func (n *Node) Start(ctx context.Context, pods ...Pod) error {
	for _, p := range pods {
		if err := n.awaitPredecessor(ctx, p); err != nil {
			return fmt.Errorf("%s %w: %w", p.Component, ErrNotStarted, errors.Join(err, n.enable(pods)))
		}
	}

	before, err := n.folders()
	if err != nil {
		return err
	}

	if err := n.enable(pods); err != nil {
		return err
	}

	for _, p := range pods {
		if err := n.waitRunning(ctx, p, before); err != nil {
			return fmt.Errorf("%s %w: %w", p.Component, ErrNotStarted, err)
		}
	}
	return nil
}

func (n *Node) enable(pods []Pod) error {
	for _, p := range pods {
		if err := n.PutIn(p); err != nil {
			return err
		}
	}
	return nil
}

// awaitPredecessor waits until the kubelet has finished with the earlier pod of a disabled manifest.
func (n *Node) awaitPredecessor(ctx context.Context, p Pod) error {
	held, err := n.held(ctx, []Pod{p})
	if err != nil || len(held) == 0 {
		return err
	}
	if enabled, err := n.locate(p); err != nil || enabled {
		return err
	}
	return n.Halt(ctx, p)
}

// waitRunning waits until a pod is running. If the kubelet ignores the manifest, waitRunning disables and
// enables the pod. If the kubelet still ignores it, waitRunning also restarts the kubelet.
func (n *Node) waitRunning(ctx context.Context, p Pod, before folders) error {
	err := n.waitContainer(ctx, p, before, sandboxTimeout)
	if !errors.Is(err, errNoSandbox) {
		return err
	}

	if err := n.reenable(ctx, p, before, func(context.Context) error { return nil }); err != nil {
		return err
	}
	if err = n.waitContainer(ctx, p, before, sandboxTimeout); !errors.Is(err, errNoSandbox) {
		return err
	}

	if err := n.reenable(ctx, p, before, n.RestartKubelet); err != nil {
		return err
	}
	return n.waitContainer(ctx, p, before, restartTimeout)
}

// reenable disables a pod, calls f, and enables the pod again, even after an error: the manifest must be in
// place when the user repairs the kubelet. If the kubelet has already begun to start the pod, that pod is
// stopped first. Otherwise, it would be mistaken for the new one while it ends.
func (n *Node) reenable(ctx context.Context, p Pod, before folders, f func(context.Context) error) error {
	if err := n.TakeOut(p); err != nil {
		return err
	}

	_, err := n.waitReleased(ctx, []Pod{p}, containerTimeout, func() (bool, error) {
		held, err := n.held(ctx, []Pod{p})
		if err != nil {
			return true, err
		}
		if len(held) > 0 {
			return true, nil
		}
		return n.atWork(before)
	})
	if err == nil {
		err = f(ctx)
	}

	return errors.Join(err, n.PutIn(p))
}

// waitContainer waits until the container of a pod is running. The sandbox must exist within the given time, or
// containerTimeout later if the kubelet is starting a pod. The container must be running at most
// containerTimeout after the given time. Errors of the runtime are tolerated for the same time.
func (n *Node) waitContainer(ctx context.Context, p Pod, before folders, timeout time.Duration) error {
	begun := time.Now()
	for {
		busy, unread := n.atWork(before) // must be called before Find: otherwise a sandbox that is finished in between would be missed
		found, err := n.Find(ctx, p)
		s := containerState(found, p)
		waited := time.Since(begun)

		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			if waited > timeout+containerTimeout {
				return err
			}
		case s == cri.Running:
			return nil
		case s == cri.Unknown: // no sandbox
			if waited <= timeout {
				break
			}
			if unread != nil || !busy || waited > timeout+containerTimeout {
				return errors.Join(errNoSandbox, unread)
			}
		case waited > timeout+containerTimeout:
			return hint.New(errors.New("its pod exists, but has no running container"), "see why: journalctl -u kubelet -n 50; %s", nodesetup.ContainerLog(p.container()))
		}

		task.Wait(ctx, tick)
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// containerState returns the state of the pod's newest container. It returns Unknown if there is no ready sandbox,
// and Created if the sandbox has no container yet.
func containerState(found []cri.Pod, p Pod) cri.State {
	for _, r := range found {
		if !r.Ready {
			continue
		}
		for _, c := range r.Containers { // newest first
			if c.Name == p.container() {
				return c.State
			}
		}
		return cri.Created
	}
	return cri.Unknown
}

package controlplane

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// Halt stops disabled pods and waits until the kubelet has finished with them, so that it does not start them again. When
// Halt returns, the runtime has no sandboxes and containers of these pods.
//
// If etcd is one of the pods, Halt only waits for the kubelet to finish with etcd. That pod is disabled last, so the kubelet has
// then seen that the others are disabled. Start waits for their end.
func (n *Node) Halt(ctx context.Context, pods ...Pod) error {
	for _, p := range pods {
		if in, err := n.Where(p); err != nil {
			return err
		} else if in {
			return fmt.Errorf("%w: the manifest of %s is still in the kubelet's directory, so the kubelet would start the pod again", ErrManifest, p.Component)
		}
	}
	if err := n.stopInOrder(ctx, pods); err != nil {
		return err
	}
	if n.KubeletIsOff != nil && n.KubeletIsOff() {
		return nil
	}
	return n.release(ctx, pods)
}

// HaltOut halts the pods that are disabled.
func (n *Node) HaltOut(ctx context.Context, pods ...Pod) error {
	var out []Pod
	for _, p := range pods {
		in, err := n.locate(p)
		if err != nil {
			return err
		}
		if !in {
			out = append(out, p)
		}
	}
	return n.Halt(ctx, out...)
}

// Stopped returns ErrNotStopped if a container of the pods may still be running.
func (n *Node) Stopped(ctx context.Context, pods ...Pod) error {
	alive, err := n.Alive(ctx, pods...)
	if err == nil && len(alive) > 0 {
		err = hint.New(fmt.Errorf("%w: pod %s", ErrNotStopped, alive[0].Name), "inspect it, %s: %s", nodesetup.WithCrictl, n.Setup.Crictl("pods"))
	}
	return err
}

// ProveStopped is like Stopped, but first halts pods that a slow kubelet has started again since Halt. It also halts
// them if the runtime gives no answer, because Halt waits for the runtime.
func (n *Node) ProveStopped(ctx context.Context, pods ...Pod) error {
	err := n.Stopped(ctx, pods...)
	if err == nil || ctx.Err() != nil {
		return err
	}
	if halted := n.Halt(ctx, pods...); halted != nil {
		return fmt.Errorf("%w: %w", err, halted)
	}
	return n.Stopped(ctx, pods...)
}

// stopInOrder stops the clients of etcd, then etcd. The sandboxes and containers of the clients are removed
// while etcd stops.
func (n *Node) stopInOrder(ctx context.Context, pods []Pod) error {
	if found, err := n.Find(ctx, pods...); err == nil && len(found) == 0 {
		return nil
	}

	var clients, etcd []Pod
	for _, p := range pods {
		if p.Component == Etcd {
			etcd = append(etcd, p)
		} else {
			clients = append(clients, p)
		}
	}

	if found, err := n.Find(ctx, clients...); err != nil || n.end(ctx, found, n.Runtime.Stop) != nil {
		if err := n.stop(ctx, clients); err != nil {
			return err
		}
	}

	var stopping errgroup.Group
	for _, some := range [][]Pod{clients, etcd} {
		stopping.Go(func() error { return n.stop(ctx, some) })
	}
	return stopping.Wait()
}

// stop stops and removes all pods simultaneously, and repeats that until the runtime has none of them. One
// attempt may not be enough: if the kubelet is just starting or removing a container, the runtime refuses.
func (n *Node) stop(ctx context.Context, pods []Pod) error {
	if len(pods) == 0 {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, n.Grace+stopTimeout)
	defer cancel()

	for {
		found, err := n.Find(limited, pods...)
		if err == nil && len(found) == 0 {
			return nil
		}
		if err == nil {
			err = n.end(limited, found, n.stopAndRemove)
		}

		task.Wait(limited, tick)
		if limited.Err() == nil {
			continue
		}

		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			err = fmt.Errorf("pod %s keeps restarting", found[0].Name)
		}
		return hint.New(fmt.Errorf("%w: %w", ErrRunning, err), "inspect it, %s: %s; %s", nodesetup.WithCrictl, n.Setup.Crictl("pods"), n.Setup.Crictl("ps -a"))
	}
}

// end calls f for all pods simultaneously. If a call fails, the other calls continue, because canceling
// them would shorten the grace period of their pods.
func (n *Node) end(ctx context.Context, pods []cri.Pod, f func(context.Context, cri.Pod, time.Duration) error) error {
	var ending errgroup.Group
	for _, p := range pods {
		ending.Go(func() error { return f(ctx, p, n.Grace) })
	}
	return ending.Wait()
}

func (n *Node) stopAndRemove(ctx context.Context, p cri.Pod, grace time.Duration) error {
	if err := n.Runtime.Stop(ctx, p, grace); err != nil {
		return err
	}
	return n.Runtime.Remove(ctx, p)
}

// release waits until the kubelet has finished with stopped pods. Meanwhile it stops those that the kubelet
// starts again: a kubelet that was just restarted may have read the manifests before they were moved. If
// the kubelet does not finish in time, release restarts it and stops the pods that it left running.
func (n *Node) release(ctx context.Context, pods []Pod) error {
	awaited := pods
	if at := slices.IndexFunc(pods, func(p Pod) bool { return p.Component == Etcd }); at >= 0 {
		awaited = pods[at : at+1]
	}

	released, err := n.waitReleased(ctx, pods, releaseTimeout, func() (bool, error) {
		held, err := n.held(ctx, awaited)
		return len(held) > 0, err
	})
	if err != nil {
		return err
	}
	if released {
		return nil
	}

	if err := n.RestartKubelet(ctx); err != nil {
		return err
	}
	return n.stopInOrder(ctx, pods)
}

// waitReleased stops the pods until the runtime has none of them and holds reports that the kubelet no
// longer tracks them. released is false if that takes longer than timeout.
func (n *Node) waitReleased(ctx context.Context, pods []Pod, timeout time.Duration, holds func() (bool, error)) (released bool, err error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for {
		if err := n.stopInOrder(ctx, pods); err != nil {
			return false, err
		}

		held, err := holds()
		if err != nil {
			return false, err
		}
		if !held {
			task.Wait(ctx, workerDelay-n.quietFor())
			if err := ctx.Err(); err != nil {
				return false, err
			}
			if found, err := n.Find(ctx, pods...); err == nil && len(found) == 0 {
				return true, nil
			}
		}

		task.Wait(limited, tick)
		if limited.Err() != nil {
			return false, ctx.Err()
		}
	}
}

// quietFor returns for how long no manifest has moved, and the kubelet has created or removed no directory of a pod. It
// returns 0 if that is not known.
func (n *Node) quietFor() time.Duration {
	manifests, err := os.Stat(n.Folder)
	if err != nil {
		return 0
	}
	pods, err := os.Stat(n.podDirs())
	if err != nil {
		return 0
	}
	return max(0, min(time.Since(manifests.ModTime()), time.Since(pods.ModTime())))
}

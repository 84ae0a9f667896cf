package noderun

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// recreateTimeout is how long the kubelet may take to replace a removed pod. It lists the pods once a second.
const recreateTimeout = 2500 * time.Millisecond

// RestartEtcd kills the new etcd, and waits until it runs again. It does not wait until etcd is ready.
func (m *Machine) RestartEtcd(ctx context.Context) error {
	if m.Part.Service() == "" && m.recreate(ctx, m.Part.Pod(controlplane.Etcd)) {
		return nil
	}

	if err := m.StopEtcd(ctx); err != nil {
		return err
	}
	return m.NewEtcd().Start(ctx)
}

// recreate removes an enabled pod from the runtime, and reports whether the kubelet has started it again. That is faster than
// disabling the pod. It fails if the kubelet has seen the exited container, because the back-off of earlier crashes then applies.
func (m *Machine) recreate(ctx context.Context, pod controlplane.Pod) bool {
	old, err := m.Old.Find(ctx, pod)
	if err != nil {
		return false
	}
	for _, p := range old {
		if err := m.Old.Runtime.Stop(ctx, p, 0); err != nil {
			return false
		}
		if err := m.Old.Runtime.Remove(ctx, p); err != nil {
			return false
		}
	}

	ctx, cancel := context.WithTimeout(ctx, recreateTimeout)
	defer cancel()
	for ctx.Err() == nil {
		found, _ := m.Old.Find(ctx, pod)
		if slices.ContainsFunc(found, hasRunningContainer) {
			return true
		}
		task.Wait(ctx, 50*time.Millisecond)
	}
	return false
}

func hasRunningContainer(p cri.Pod) bool {
	return slices.ContainsFunc(p.Containers, func(c cri.Container) bool { return c.State == cri.Running })
}

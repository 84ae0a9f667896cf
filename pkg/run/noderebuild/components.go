package noderebuild

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// podsOf returns the static pods that kubeadm creates for components.
func podsOf(names ...string) (pods []controlplane.Pod) {
	for _, name := range names {
		pods = append(pods, controlplane.Pod{Component: name, Namespace: "kube-system", Name: name})
	}
	return pods
}

func (m *machine) dialRuntime() (*cri.Runtime, error) {
	return cri.Dial(m.setup().Kubelet.RuntimeEndpoint)
}

// setup returns the setup of this machine, with the socket in the plan. kubeadm may not have configured the kubelet yet.
func (m *machine) setup() *nodesetup.Setup {
	setup := *m.host.Setup()
	if m.plan.CRISocket != "" {
		setup.Kubelet.RuntimeEndpoint, setup.Kubelet.ImageEndpoint = m.plan.CRISocket, m.plan.CRISocket
	}
	return &setup
}

// withLogs adds the ends of the components' logs to an error, because the rollback removes their containers.
func (m *machine) withLogs(ctx context.Context, failure error) error {
	if failure == nil {
		return nil
	}
	runtime, err := m.dialRuntime()
	if err != nil {
		return errors.Join(failure, err)
	}
	defer runtime.Close()
	return noderun.WithLogs(ctx, failure, &controlplane.Node{Runtime: runtime, Setup: m.setup()}, podsOf(nodesetup.Components()...)...)
}

// waitAPIServer waits until the API server of this machine is ready.
func (m *machine) waitAPIServer(ctx context.Context) error { return m.withLogs(ctx, m.WaitReady(ctx)) }

// waitControllers waits until the controller manager and the scheduler are running.
func (m *machine) waitControllers(ctx context.Context) error {
	runtime, err := m.dialRuntime()
	if err != nil {
		return err
	}
	defer runtime.Close()

	n := &controlplane.Node{Runtime: runtime, Setup: m.setup()}
	deadline := time.Now().Add(m.Serve)
	for _, p := range podsOf(nodesetup.ControllerManagerComponent, nodesetup.SchedulerComponent) {
		for {
			found, err := n.Find(ctx, p)
			if keepsRunning(found) || ctx.Err() != nil {
				break
			}
			if time.Now().After(deadline) {
				err = errors.Join(fmt.Errorf("%s %w within %s", p.Component, controlplane.ErrNotStarted, m.Serve), err)
				return noderun.WithLogs(ctx, err, n, p)
			}
			task.Wait(ctx, 200*time.Millisecond)
		}
	}
	return ctx.Err()
}

// startTime is the time within which a component reads its files, and exits if one is missing.
const startTime = 5 * time.Second

// keepsRunning reports whether the newest container of a pod has been running for startTime.
func keepsRunning(found []cri.Pod) bool {
	if len(found) == 0 || len(found[0].Containers) == 0 {
		return false
	}
	c := found[0].Containers[0]
	return c.State == cri.Running && time.Since(c.Started).Abs() >= startTime // a new machine may set its clock back
}

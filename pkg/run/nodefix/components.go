package nodefix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// The times from SIGTERM to SIGKILL.
const (
	etcdGrace   = 10 * time.Second // a leader hands over its role
	stopGrace   = 3 * time.Second  // an etcd that waits for a quorum may ignore SIGTERM
	clientGrace = time.Second      // an API server would serve its open watches for another minute
)

// planEtcdStart starts etcd's unit, or restarts a kubelet that has not started its pod.
func planEtcdStart(ctx context.Context, n *Node, _ decision.StartEtcd) (*Plan, error) {
	if by := n.Etcd.Runner(); by.BySystemd() {
		return n.planUnit(ctx, by.Name())
	}

	p, err := planKubeletRestart(ctx, n, decision.RestartKubelet{})
	if err != nil {
		return nil, err
	}
	p.Does += ", so that it starts etcd"
	p.Programs = append(p.Programs, n.touching(nodesetup.EtcdComponent).Programs...)
	p.State, p.Since = n.stateOf(nodesetup.EtcdComponent)
	if n.kubeletWorks() && n.Report.Health.Serves {
		p.Do = doNothing
	}
	return p, nil
}

// stateOf returns the state of a component's container, and when it began.
func (n *Node) stateOf(component string) (state string, since time.Time) {
	for _, c := range n.Report.Manifests.Components {
		switch k := c.Container; {
		case c.Name != component || k == nil:
		case k.State == string(cri.Running) && k.Started != nil:
			return running, *k.Started
		case k.Restarts > 0 && n.Report.Kubelet.Running: // its end is only the last crash
			return looping, time.Time{}
		case k.Finished != nil:
			return stopped, *k.Finished
		}
	}
	return stopped, time.Time{}
}

// planRestart restarts a component. If that is a serving etcd, the work ends when it serves again. So members restart
// one at a time.
func planRestart(ctx context.Context, n *Node, a decision.Restart) (*Plan, error) {
	if !slices.Contains(topology.Components(), a.Component) {
		return nil, fmt.Errorf("%q is not a component of the control plane", a.Component)
	}
	file, isUnit, err := n.Component(a.Component)
	if err != nil {
		return nil, fmt.Errorf("%s would not start again: %w", a.Component, err)
	}

	isEtcd := a.Component == nodesetup.EtcdComponent
	grace := clientGrace
	if isEtcd {
		grace = etcdGrace
	}

	var p *Plan
	switch {
	case isUnit && isEtcd:
		p, err = n.planUnitRestart(ctx, n.Etcd.Unit, grace)
	case isUnit:
		p, err = n.planUnitRestart(ctx, file.Name, grace)
	default:
		p = &Plan{Does: "restart " + a.Component, Do: func(ctx context.Context, _ string) error { return n.replacePod(ctx, a.Component, grace) }}
		p.State, p.Since = n.stateOf(a.Component)
		p.Effect = n.touching(a.Component)
		isFresh := p.State != running || p.Since.After(n.Kubelet.State.Started)
		if n.AfterRenewal && n.followsRenewal(p.Since) {
			isFresh = true
		}
		if n.AfterKubelet && n.Runtime.Err == nil && isFresh && !isEtcd { // a second start would only prolong the outage
			p.Do = doNothing
		}
	}
	if err != nil {
		return nil, err
	}

	if isEtcd && n.Report.Health.Serves && !n.Report.Health.Emptied {
		p.then(func(ctx context.Context) error { return await(ctx, n.checkServes) })
	}
	return p, nil
}

// followsRenewal reports whether a program has started after the last change of the node's certificates. A crash-looping kubelet
// starts its pods as soon as it has a new certificate, long before recover restarts it.
func (n *Node) followsRenewal(started time.Time) bool {
	for _, leaf := range n.Host.Leaves() {
		if info, err := os.Stat(leaf.Cert); err != nil || !started.After(info.ModTime()) {
			return false
		}
	}
	return started.Before(time.Now()) // otherwise the clock was set back
}

// checkServes returns an error unless the node's etcd has a leader.
func (n *Node) checkServes(ctx context.Context) error {
	return n.withEtcd(ctx, func(client *etcdclient.Client, endpoint string) error {
		status := client.Status(ctx, endpoint)
		switch {
		case status.Err != nil:
			return fmt.Errorf("etcd does not answer after its restart: %w", status.Err)
		case status.Leader == 0:
			return errors.New("etcd has no leader after its restart")
		}
		return nil
	})
}

// podsOf returns the pods of a component's manifest.
func podsOf(ctx context.Context, runtime *cri.Runtime, f *node.Facts, component string) ([]cri.Pod, error) {
	file, _, err := f.Component(component)
	if err != nil {
		return nil, err
	}
	pods, err := runtime.Pods(ctx, cri.Filter{Static: true})
	return slices.DeleteFunc(pods, func(p cri.Pod) bool { return f.Manifests.Folder == nil || !f.Manifests.Folder.Has(file, p.Name) }), err
}

// replacePod removes the pod of a component, and waits until the kubelet has started another one. Without the old containers,
// the kubelet has no reason to back off.
func (n *Node) replacePod(ctx context.Context, component string, grace time.Duration) error {
	f := n.Facts
	if err := cmp.Or(f.Kubelet.Err, f.Kubelet.State.Healthy); err != nil {
		return fmt.Errorf("%s would not start again: %w", component, err)
	}
	runtime, err := cri.Dial(f.Runtime.Endpoint)
	if err != nil {
		return err
	}
	defer runtime.Close()

	old, err := podsOf(ctx, runtime, f, component)
	if err != nil {
		return err
	}
	for _, p := range old {
		if err := runtime.Stop(ctx, p, grace); err != nil {
			return err
		}
		_ = runtime.Remove(ctx, p) // the runtime refuses while the kubelet is already starting a container
	}

	stoppedAt := time.Now()
	started := func(c cri.Container) bool { return c.Started.After(stoppedAt.Add(-time.Second)) }
	return await(ctx, func(ctx context.Context) error {
		pods, err := podsOf(ctx, runtime, f, component)
		for _, p := range pods {
			isOld := slices.ContainsFunc(old, func(o cri.Pod) bool { return o.ID == p.ID })
			if !isOld && slices.ContainsFunc(p.Containers, started) {
				return nil
			}
		}
		return cmp.Or(err, fmt.Errorf("the kubelet has not started %s again", component))
	})
}

// planEtcdStop stops an etcd that must not take part in the cluster.
func planEtcdStop(_ context.Context, n *Node, _ decision.StopEtcd) (*Plan, error) {
	f := n.Facts
	if f.Etcd.Err != nil {
		return nil, f.Etcd.Err
	}

	p := &Plan{Does: "stop " + f.Etcd.Unit, Do: func(ctx context.Context, _ string) error { return StopEtcd(ctx, f) }}
	p.Programs = []Program{{Name: nodesetup.EtcdComponent, State: running}} // also between two crashes
	if f.Etcd.Runner().ByKubelet() {
		p.Does = "stop the kubelet and etcd"
		p.Programs = append(p.Programs, Program{Name: controlplane.KubeletUnit().Name, State: running})
	}
	return p, checkCanStop(f)
}

func checkCanStop(f *node.Facts) error {
	if f.Etcd.Runner().ByKubelet() && disk.InPod() {
		return hint.New(errors.New("a helper pod cannot stop etcd, because its connection needs the kubelet"), "connect to the nodes over ssh: --ssh root@HOST")
	}
	return nil
}

// StopEtcd stops the node's etcd, and its kubelet if it is a static pod.
func StopEtcd(ctx context.Context, f *node.Facts) error {
	if err := checkCanStop(f); err != nil {
		return err
	}

	by := f.Etcd.Runner()
	stop := cmp.Or(by.Command(nodesetup.Stop), nodesetup.StopKubelet)
	if out, err := exec.CommandContext(ctx, "sh", "-c", stop).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", stop, err, out)
	}
	if !by.ByKubelet() {
		return nil
	}

	runtime, err := cri.Dial(f.Runtime.Endpoint)
	if err != nil {
		return err
	}
	defer runtime.Close()

	pods, err := podsOf(ctx, runtime, f, nodesetup.EtcdComponent)
	for _, p := range pods {
		err = errors.Join(err, runtime.Stop(ctx, p, stopGrace))
	}
	return err
}

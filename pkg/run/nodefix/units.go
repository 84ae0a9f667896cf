package nodefix

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

// startTimeout is how long a program may take to run after its start, and to answer.
const startTimeout = 90 * time.Second

// planUnit returns the plan that starts a systemd unit, or restarts it if it runs. It also enables a stopped unit, which would
// otherwise be down again after the next boot. minikube starts its units itself.
func (n *Node) planUnit(ctx context.Context, name string) (*Plan, error) {
	unit := &service.Systemd{Name: name}
	status, err := unit.Status(ctx)
	if err != nil {
		return nil, err
	}
	blocked, err := unit.Blocked()
	switch {
	case err != nil:
		return nil, err
	case status.Load == "masked":
		return nil, fmt.Errorf("%s is masked", name)
	case status.Load == "not-found":
		return nil, fmt.Errorf("systemd has no unit %s", name)
	case blocked:
		return nil, fmt.Errorf("a restore has blocked %s from starting", name)
	}

	// The text does not depend on the state, because an earlier action may start the unit.
	p := &Plan{Does: "start " + name, State: stopped, Since: unit.Changed(ctx)}
	switch {
	case status.Active == "active":
		p.State = running
	case status.Sub == "auto-restart": // the last change is only the last crash
		p.State, p.Since = looping, time.Time{}
	case status.Result != "success":
		p.State = failed
	}

	p.Programs = []Program{{Name: name, State: p.State}}

	enable := status.Disabled && !n.Setup.InstalledBy(nodesetup.Minikube)
	if enable {
		p.Does = "enable and " + p.Does
		p.Changes = []string{"the start of " + name + " at boot"}
	}
	p.Do = func(ctx context.Context, _ string) error {
		ctx, cancel := context.WithTimeout(ctx, startTimeout)
		defer cancel()
		if enable {
			if err := unit.Enable(ctx); err != nil {
				return err
			}
		}
		return unit.Start(ctx)
	}
	return p, nil
}

// planOtherUnit starts a load balancer, or the etcd for events with its data. Any other unit may start the main etcd, and a
// request is not code (I10).
func planOtherUnit(ctx context.Context, n *Node, a decision.StartUnit) (*Plan, error) {
	isEvents := n.Report.Events != nil && n.Report.Events.Unit == a.Unit
	switch {
	case isEvents && !n.Report.Events.HasData:
		return nil, refuse("%s would start without its data", a.Unit)
	case !isEvents && !node.IsBalancer(a.Unit):
		return nil, refuse("%q is neither a load balancer nor the etcd for events", a.Unit)
	}
	return n.planUnit(ctx, a.Unit)
}

// planUnitRestart is like planUnit, but first stops the unit.
func (n *Node) planUnitRestart(ctx context.Context, name string, grace time.Duration) (*Plan, error) {
	p, err := n.planUnit(ctx, name)
	if err != nil {
		return nil, err
	}

	p.Does = "restart " + name
	if len(p.Changes) > 0 {
		p.Does = "enable and " + p.Does
	}
	start := p.Do
	p.Do = func(ctx context.Context, keep string) error {
		if err := (&service.Systemd{Name: name}).Restart(ctx, grace); err != nil {
			return err
		}
		return start(ctx, keep)
	}
	return p, nil
}

// doNothing is the work of a plan whose goal is already reached.
func doNothing(context.Context, string) error { return nil }

// then adds work to the end of a plan.
func (p *Plan) then(next func(context.Context) error) *Plan {
	first := p.Do
	p.Do = func(ctx context.Context, keep string) error {
		if err := first(ctx, keep); err != nil {
			return err
		}
		return next(ctx)
	}
	return p
}

// await repeats a check until it passes. After startTimeout, it returns its last error.
func await(ctx context.Context, check func(context.Context) error) error {
	for begun := time.Now(); ; {
		err := check(ctx)
		if err == nil || time.Since(begun) > startTimeout {
			return err
		}
		if !task.Wait(ctx, 250*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// planRuntime starts the container runtime, or restarts it if it does not answer. Its containers keep running.
func planRuntime(ctx context.Context, n *Node, a decision.StartRuntime) (*Plan, error) {
	endpoint := n.Runtime.Endpoint
	p, err := n.planRuntimeUnits(ctx, service.RuntimeUnits(ctx, "", endpoint))
	if err != nil {
		return nil, err
	}

	if a.WithoutKubelet {
		start := p.Do
		p.Does += ", with the kubelet stopped"
		if n.Report.Kubelet.Running {
			p.Programs = append(p.Programs, n.kubelet())
		}
		p.Do = func(ctx context.Context, keep string) error {
			if err := controlplane.KubeletUnit().Stop(ctx, etcdGrace); err != nil {
				return err
			}
			return start(ctx, keep)
		}
	}

	return p.then(func(ctx context.Context) error {
		return await(ctx, func(ctx context.Context) error {
			runtime, err := cri.Dial(endpoint) // a connection would back off
			if err != nil {
				return err
			}
			defer runtime.Close()
			_, _, err = runtime.Version(ctx)
			return err
		})
	}), nil
}

// planRuntimeUnits starts the services of the container runtime. It restarts the last one if that runs, and does not answer.
func (n *Node) planRuntimeUnits(ctx context.Context, names []string) (*Plan, error) {
	own := names[len(names)-1]
	p, err := n.planUnit(ctx, own)
	if err == nil && p.State == running && n.Runtime.Err != nil {
		p, err = n.planUnitRestart(ctx, own, etcdGrace)
	}
	if err != nil || len(names) == 1 {
		return p, err
	}

	docker, err := n.planUnit(ctx, names[0])
	if err != nil || docker.State == running {
		return p, err
	}

	docker.Does += ", and " + p.Does
	docker.Effect = docker.with(p.Changes...)
	docker.Programs = append(docker.Programs, p.Programs...)
	return docker.then(func(ctx context.Context) error { return p.Do(ctx, "") }), nil
}

// kubeletWorks reports whether the kubelet runs, and is healthy.
func (n *Node) kubeletWorks() bool {
	k := n.Kubelet
	return k.Err == nil && k.State.Healthy == nil
}

// planKubeletStart starts the kubelet.
func planKubeletStart(ctx context.Context, n *Node, _ decision.StartKubelet) (*Plan, error) {
	p, err := n.planUnit(ctx, controlplane.KubeletUnit().Name)
	if err != nil {
		return nil, err
	}

	return p.then(func(ctx context.Context) error {
		if state, err := controlplane.FindKubelet(ctx, n.healthz()); err == nil && state.Healthy == nil {
			return nil
		}
		return controlplane.RestartKubelet(ctx, n.healthz())
	}), nil
}

// planKubeletRestart restarts the kubelet. That ends the back-off of its containers, and leaves them running.
func planKubeletRestart(ctx context.Context, n *Node, _ decision.RestartKubelet) (*Plan, error) {
	name := controlplane.KubeletUnit().Name
	if n.Kubelet.Err != nil {
		p, err := planKubeletStart(ctx, n, decision.StartKubelet{})
		if err == nil && len(p.Changes) == 0 { // a crash-looping kubelet may run by the time of the work
			p.Does = "restart " + name
		}
		return p, err
	}
	if unit := n.Report.Failure; unit != nil && unit.Kubelet.IsMasked() {
		return nil, fmt.Errorf("%s is masked", name)
	}

	// This also works without systemd, and in a helper pod.
	do := func(ctx context.Context, _ string) error { return controlplane.RestartKubelet(ctx, n.healthz()) }
	p := &Plan{Does: "restart " + name, State: running, Since: n.Kubelet.State.Started, Do: do}
	p.Programs = []Program{{Name: name, State: running}}
	return p, nil
}

// onlyRestart returns the plan for a kubelet whose fault is already repaired. It restarts the kubelet unless that works.
func (n *Node) onlyRestart(kubelet *Plan) *Plan {
	if n.kubeletWorks() {
		kubelet.Do = doNothing
	}
	return kubelet
}

// healthz returns the URL at which the kubelet reports its health.
func (n *Node) healthz() string { return cmp.Or(n.Kubelet.Config.Healthz, controlplane.DefaultHealthz) }

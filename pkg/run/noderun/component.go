package noderun

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Component is a component of this node: a static pod, or a systemd unit. Several static pods can be one
// Component, because they are stopped simultaneously, and the kubelet is restarted at most once for all of
// them. Only Manifest, Enabled and Crashed are about its first pod.
//
// An enabled component can start at any time, for example after a reboot.
type Component interface {
	// Manifest returns the manifest as it was before the run, wherever the file is now. For a unit, it returns
	// a static pod with the same arguments.
	Manifest() (staticpod.File, error)
	// Keep copies the manifest into the run. It returns ErrChanged if the manifest differs from the plan.
	Keep(context.Context) error
	// Unchanged returns ErrChanged if the manifest or the arguments of a disabled component differ from the
	// plan.
	Unchanged(context.Context) error

	Enabled() (bool, error)
	// Disable does not stop the component: Halt does.
	Disable(context.Context) error
	// Enable does not wait until the component is running.
	Enable(context.Context) error
	// Start enables the component and returns when it is running. It does not check that it is ready.
	Start(context.Context) error

	// Halt stops a disabled component and returns when none of its containers and processes is left. It
	// returns an error if the component is enabled.
	Halt(context.Context) error
	// HaltDisabled is like Halt, but does nothing if the component is enabled.
	HaltDisabled(context.Context) error
	// Stopped returns controlplane.ErrNotStopped if the component may be running.
	Stopped(context.Context) error
	// ProveStopped is like Stopped, but first halts a component that was started again since Halt.
	ProveStopped(context.Context) error
	// Crashed returns controlplane.ErrCrashed if the component keeps crashing. It returns nil if the runtime or
	// systemd does not answer.
	Crashed(context.Context) error
	// WithLog adds the end of the component's log to an error. It returns nil for nil.
	WithLog(context.Context, error) error
}

// List contains components of a node: static pods come first.
type List []Component

// Each calls do for all components, until a call fails.
func (l List) Each(ctx context.Context, do func(Component, context.Context) error) error {
	for _, c := range l {
		if err := do(c, ctx); err != nil {
			return err
		}
	}
	return nil
}

// All returns all components of the node.
func (m *Machine) All() List { return m.list(m.Old, m.Part.components()...) }

// Clients returns the components that use etcd.
func (m *Machine) Clients() List { return m.list(m.Old, m.Part.clients()...) }

// OldEtcd returns etcd with the manifest that the run found.
func (m *Machine) OldEtcd() Component { return m.list(m.Old, m.Part.manifest(controlplane.Etcd))[0] }

// NewEtcd returns etcd with its edited or replaced manifest. If the run does neither, NewEtcd is the same as
// OldEtcd.
func (m *Machine) NewEtcd() Component {
	if m.Part.Mode == ModeSwap && len(m.Part.Replacements) > 0 && !m.Part.replaces(controlplane.Etcd) {
		return m.OldEtcd() // m.New only has the replacements of the other components
	}
	return m.list(m.New, m.Part.manifest(controlplane.Etcd))[0]
}

// list returns components by their manifests, which are in the directories of n.
func (m *Machine) list(n *controlplane.Node, found ...Manifest) (all List) {
	var static []Manifest
	for _, f := range found {
		if f.isUnit() {
			all = append(all, unit{m, f})
		} else {
			static = append(static, f)
		}
	}
	if len(static) > 0 {
		all = slices.Insert(all, 0, Component(staticPods{m, n, static, pods(static...)}))
	}
	return all
}

package noderun

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// ErrChanged is returned if the node has changed since the plan was made.
var ErrChanged = reason.New(reason.NodeChanged, "the node has changed since the plan was made")

// manifest returns the manifest of a component.
func (p *Part) manifest(component string) Manifest {
	for _, m := range p.Manifests {
		if m.Component == component {
			return m
		}
	}
	return Manifest{Component: component}
}

// Runs reports whether the node runs a component.
func (p *Part) Runs(component string) bool { return p.manifest(component).File != "" }

// isUnit reports whether systemd runs the component. File is the name of the unit then.
func (m Manifest) isUnit() bool { return m.Pod == "" }

// pods returns the static pods of manifests. For a systemd unit, the name is empty.
func pods(all ...Manifest) (pods []controlplane.Pod) {
	for _, m := range all {
		pods = append(pods, controlplane.Pod{Component: m.Component, File: m.File, Namespace: m.Namespace, Name: m.Pod, Container: m.Container})
	}
	return pods
}

// components returns the node's components in the order in which they are stopped: etcd is the last one.
func (p *Part) components() (all []Manifest) {
	for _, name := range nodesetup.Components() {
		if m := p.manifest(name); m.File != "" {
			all = append(all, m)
		}
	}
	return all
}

// clients returns the node's components that use etcd, the API server first.
func (p *Part) clients() []Manifest {
	return slices.DeleteFunc(p.components(), func(m Manifest) bool { return m.Component == controlplane.Etcd })
}

// Service returns the name of the systemd unit that runs etcd, or "" if etcd is a static pod.
func (p *Part) Service() string {
	if etcd := p.manifest(controlplane.Etcd); etcd.isUnit() {
		return etcd.File
	}
	return ""
}

// Static reports whether any component of the node is a static pod.
func (p *Part) Static() bool {
	return slices.ContainsFunc(p.Manifests, func(m Manifest) bool { return !m.isUnit() })
}

// Pod returns the static pod of a component. Its name is "" if systemd runs the component.
func (p *Part) Pod(component string) controlplane.Pod { return pods(p.manifest(component))[0] }

// Pods returns the pods of all components: see Pod.
func (p *Part) Pods() []controlplane.Pod { return pods(p.components()...) }

// Keep copies the manifests into the run: see [Machine.Keep].
func (p *Part) Keep(run *journal.Run) error {
	return (&Machine{Part: p, Run: run}).Keep(context.Background())
}

// Manifest returns the manifest of a component as it was before the run: see [Component].
func (p *Part) Manifest(run *journal.Run, component string) (staticpod.File, error) {
	return (&Machine{Part: p, Run: run}).list(nil, p.manifest(component))[0].Manifest()
}

// Nodes returns two views of the node: found uses the manifests that the run found, and edited uses etcd's
// edited manifest. Close the runtime, which both use.
func (p *Part) Nodes(host kubeadm.Node, grace time.Duration, files durable.FS) (found, edited *controlplane.Node, runtime *cri.Runtime, err error) {
	host = host.Read()
	config, err := host.Kubelet()
	if err != nil && p.Static() { // without static pods, a kubelet is not required
		return found, edited, nil, err
	}

	if runtime, err = cri.Dial(host.Setup().Kubelet.RuntimeEndpoint); err != nil {
		return found, edited, nil, err
	}

	as := &controlplane.Node{
		Folder: p.Folder, Parked: p.Parked, PodDirs: controlplane.PodDirs(), Runtime: runtime, Grace: grace, FS: files,
		RestartKubelet: func(ctx context.Context) error { return controlplane.RestartKubelet(ctx, config.Healthz) },
		Others:         p.others(),
		Setup:          host.Setup(),
	}
	if p.Stopped.Kubelet {
		as.KubeletIsOff = controlplane.KubeletIsOff
	}
	other := *as
	other.Parked = p.editedFolder()
	return as, &other, runtime, nil
}

// others returns the names of the node's static pods that the run leaves running, such as an etcd for
// events.
func (p *Part) others() (names []string) {
	folder, err := staticpod.Read(p.Folder)
	if err != nil { // without manifests, there are no other static pods
		return nil
	}
	for _, f := range folder.Files {
		if f.Manifest != nil && !slices.ContainsFunc(p.Manifests, func(m Manifest) bool { return m.File == f.Name }) {
			names = append(names, f.Manifest.Pod.Name)
		}
	}
	return names
}

func changed(manifest string) error {
	return hint.New(fmt.Errorf("%w: %s", ErrChanged, manifest), "start again; if you gave a plan, make a new one")
}

// editedFolder returns the directory of edited manifests and replacements while their pods are disabled.
func (p *Part) editedFolder() string { return filepath.Join(p.Parked, "new") }

// RemoveManifest removes etcd's old manifest and the replaced ones from the directory for disabled manifests, if
// the run has copies of them.
func (p *Part) RemoveManifest(run *journal.Run, files durable.FS) error {
	old := []string{p.Pod(controlplane.Etcd).File}
	for _, r := range p.Replacements {
		old = append(old, p.Pod(r.Component).File)
	}

	for _, kept := range run.State().Kept {
		if !slices.Contains(old, kept.Name) {
			continue
		}

		parked := filepath.Join(p.Parked, kept.Name)
		text, err := bounded.ReadFile(parked, bounded.File)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		if Digest(text) != kept.SHA256 {
			return fmt.Errorf("%w: %s was changed", ErrChanged, parked)
		}

		if _, err := run.Read(kept); err != nil {
			return err
		}
		if err := files.RemoveAll(parked); err != nil {
			return err
		}
	}

	p.RemoveParked()
	return nil
}

// RemoveParked removes the directories for disabled manifests, unless they contain files.
func (p *Part) RemoveParked() {
	for _, dir := range []string{p.editedFolder(), p.Parked, filepath.Dir(p.Parked)} {
		if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return
		}
	}
}

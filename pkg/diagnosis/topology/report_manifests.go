package topology

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Manifests are the static pods of the node.
type Manifests struct {
	Path       string      `json:"path"`
	Error      string      `json:"error,omitempty"`
	Components []Component `json:"components"` // without etcd, if a systemd unit runs it
	Stray      []Stray     `json:"stray"`
}

// Component is one of the four static pods of a control plane.
type Component struct {
	Name      string     `json:"name"`
	File      string     `json:"file,omitempty"`
	Error     string     `json:"error,omitempty"`     // why it has no file
	Missing   bool       `json:"missing,omitempty"`   // no file in the manifest directory is meant to run it
	Changed   *time.Time `json:"changed,omitempty"`   // when the file was changed
	Unit      string     `json:"unit,omitempty"`      // systemd unit that runs it instead of a static pod
	Container *Container `json:"container,omitempty"` // for a systemd unit, the state in the form of a container
}

// Runner returns what runs the component.
func (c Component) Runner() nodesetup.Runner { return nodesetup.NewRunner("", c.Unit) }

// Events is the etcd of a node that stores only events.
type Events struct {
	Component
	ClientURLs       []string `json:"clientURLs"`
	ListenClientURLs []string `json:"listenClientURLs"`
	HasData          bool     `json:"hasData"`

	Link node.Link `json:"link,omitzero"` // from its node to it; absent if the node has no certificate that it accepts
}

func eventsOf(f *node.Facts) *Events {
	e := f.Events
	if e == nil {
		return nil
	}

	c := Component{Name: node.EventsComponent, Unit: e.Unit, Container: inContainer(e.State)}
	if e.Unit == "" {
		pods := slices.DeleteFunc(slices.Clone(f.Runtime.Pods), func(p cri.Pod) bool { return !f.Manifests.Folder.Has(e.File, p.Name) })
		c.File = e.File.Name
		c.Changed = notation.TimeField(e.File.Changed)
		c.Container = ContainerOf(pods, e.Container.Name)
	}
	return &Events{c, notation.ListField(e.ClientURLs), notation.ListField(e.ListenClientURLs), e.HasData, e.Link}
}

// Container is the newest container of a component.
type Container struct {
	ID       string     `json:"id"`
	Image    string     `json:"image"`
	State    string     `json:"state"` // created, running, exited, unknown
	Restarts uint32     `json:"restarts"`
	Started  *time.Time `json:"started,omitempty"`
	Finished *time.Time `json:"finished,omitempty"`
	ExitCode int32      `json:"exitCode"`
	Reason   string     `json:"reason,omitempty"`

	LastWords string `json:"lastWords,omitempty"` // last log lines that show why it has ended
}

// Stray is a file in the manifest directory that does not belong there.
type Stray struct {
	File    string `json:"file"`
	Problem string `json:"problem"`
	Detail  string `json:"detail"`
	Idle    bool   `json:"idle,omitempty"`  // the kubelet would run the same pods without the file
	Other   string `json:"other,omitempty"` // another file that defines the same pod
}

// Components are the static pods of kubeadm's control plane.
func Components() []string {
	return append([]string{nodesetup.EtcdComponent}, nodesetup.ClientComponents()...)
}

func manifestsOf(f *node.Facts) Manifests {
	m := Manifests{Path: f.Manifests.Path, Error: notation.ErrorField(f.Manifests.Err), Components: []Component{}, Stray: []Stray{}}
	for _, finding := range f.Manifests.Findings {
		m.Stray = append(m.Stray, Stray{finding.File, string(finding.Problem), finding.Detail, finding.Idle, finding.Other})
	}

	_, managed := layout.Named(f.Layout.Name)
	role := f.Role()
	names := slices.DeleteFunc(Components(), func(name string) bool {
		if name == "etcd" {
			return !role.Etcd || !f.Etcd.Runner().HasManifest()
		}
		return !role.APIServer || managed
	})

	for _, name := range names {
		c := Component{Name: name, Container: ContainerOf(f.Runtime.Pods, name)}
		if state, service := f.Manifests.Services[name]; service {
			file, _, _ := f.Component(name) // it was found
			c.Unit = file.Name
			c.Container = inContainer(state)
		} else if f.Manifests.Folder != nil {
			file, err := f.Manifests.Folder.Component(name)
			if !managed { // the folder cannot always distinguish etcd from one for events
				file, _, err = f.Component(name)
			}
			if err == nil {
				pods := slices.DeleteFunc(slices.Clone(f.Runtime.Pods), func(p cri.Pod) bool { return !f.Manifests.Folder.Has(file, p.Name) })
				c.Container = ContainerOf(pods, file.Manifest.ContainerName(name))
			}

			c.File = file.Name
			c.Error = notation.ErrorField(err)
			c.Changed = notation.TimeField(file.Changed)
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, staticpod.ErrNoEtcd) {
				c.Container = ContainerOf(withoutManifest(f), name)
				c.Error = "no manifest"
				c.Missing = true
			}
		}
		m.Components = append(m.Components, c)
	}
	return m
}

// withoutManifest returns the pods that belong to no manifest in the folder.
func withoutManifest(f *node.Facts) []cri.Pod {
	folder := f.Manifests.Folder
	return slices.DeleteFunc(slices.Clone(f.Runtime.Pods), func(p cri.Pod) bool {
		return slices.ContainsFunc(folder.Files, func(file staticpod.File) bool { return file.Manifest != nil && folder.Has(file, p.Name) })
	})
}

// inContainer returns the state of a service in the form of a container.
func inContainer(s service.UnitState) *Container {
	switch {
	case s.Active == "":
		return &Container{State: "unknown"}
	case s.PID == 0:
		return &Container{State: "exited", Restarts: s.Restarts, Finished: notation.TimeField(s.Since), ExitCode: s.ExitCode, LastWords: s.Error}
	}
	return &Container{State: "running", Restarts: s.Restarts, Started: notation.TimeField(s.Since), LastWords: s.Error}
}

// ContainerOf returns the newest container of a component, even if its pod was deleted, or nil.
func ContainerOf(pods []cri.Pod, component string) *Container {
	for _, p := range pods {
		for _, c := range p.Containers {
			if c.Name != component {
				continue
			}
			return &Container{
				ID:        c.ID,
				Image:     c.Image,
				State:     string(c.State),
				Restarts:  c.Attempt,
				Started:   notation.TimeField(c.Started),
				Finished:  notation.TimeField(c.Finished),
				ExitCode:  c.ExitCode,
				Reason:    c.Reason,
				LastWords: c.LastWords(),
			}
		}
	}
	return nil
}

package noderun

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Replacement describes a manifest that a run exchanges for one of another version. The plan does not contain its
// text: the node determines it again, and compares the digest (I10).
type Replacement struct {
	Component    string   `json:"component"`
	Source       string   `json:"source"` // a directory of the node, or words that follow "from"
	SHA256       string   `json:"sha256"`
	Image        string   `json:"image"`
	CurrentImage string   `json:"currentImage"`
	Adds         []string `json:"adds,omitempty"`     // flags and host paths that the current manifest does not have
	Removes      []string `json:"removes,omitempty"`  // flags, host paths and manual edits that only the current manifest has
	Carried      []string `json:"carried,omitempty"`  // flags that kubeadm has taken from the current manifest; the old version may not know them
	NotTaken     []string `json:"notTaken,omitempty"` // values of the mirror pod that are not used, because admission may have set them

	Manifest *staticpod.Manifest `json:"-"` // nil in a plan that was read from a file
}

// replaces reports whether the run exchanges the manifest of a component.
func (p *Part) replaces(component string) bool {
	return slices.ContainsFunc(p.Replacements, func(r Replacement) bool { return r.Component == component })
}

// NewClients returns the components that use etcd, with the manifests that they have after the run.
func (m *Machine) NewClients() List { return m.after(m.Part.clients()...) }

// after returns clients of etcd with the manifests that they have after the run.
func (m *Machine) after(clients ...Manifest) List {
	kept := slices.DeleteFunc(slices.Clone(clients), func(c Manifest) bool { return m.Part.replaces(c.Component) })
	replaced := slices.DeleteFunc(slices.Clone(clients), func(c Manifest) bool { return !m.Part.replaces(c.Component) })
	return append(m.list(m.New, replaced...), m.list(m.Old, kept...)...)
}

// WriteReplacements writes manifests outside the kubelet's directory. Each gets the owner and the permissions of the
// manifest that it replaces.
func (m *Machine) WriteReplacements(all []Replacement) error {
	if err := m.Old.TakeOut(); err != nil { // without pods, TakeOut only creates the directory
		return err
	}
	for _, r := range all {
		if err := m.New.Write(m.Part.Pod(r.Component), r.Manifest.Bytes(), m.Old); err != nil {
			return err
		}
	}
	return nil
}

// RemoveReplacements undoes WriteReplacements.
func (m *Machine) RemoveReplacements(ctx context.Context) error {
	err := m.Unedit(ctx)
	m.Part.RemoveParked()
	return err
}

// NextEtcd returns the minor version of the etcd that replaces the node's current one, such as "3.6". It returns "" if
// etcd is not replaced, or if its image does not show the version.
func (p *Part) NextEtcd() string {
	for _, r := range p.Replacements {
		if v, err := kubeadm.ImageVersion(r.Image); err == nil && r.Component == controlplane.Etcd {
			return notation.MinorVersion(v)
		}
	}
	return ""
}

// OlderEtcd returns the older of two minor versions. It ignores an empty version.
func OlderEtcd(a, b string) string {
	if a == "" || b == "" {
		return cmp.Or(a, b)
	}
	if cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(b, a)) < 0 { // 3.9 is older than 3.10
		return b
	}
	return a
}

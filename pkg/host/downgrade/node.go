package downgrade

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Node is a control-plane node as it is now.
type Node struct {
	Name     string                         // of its Node, as far as is known
	Dir      string                         // in which kubeadm keeps its files: /etc/kubernetes
	Programs string                         // directory of kubeadm; "": it is in PATH
	Current  map[string]*staticpod.Manifest // its static pods, by component
	Data     string                         // directory in which etcd will find the restored data
	WAL      string                         // the same for the log; "" if it is in Data
}

func (n Node) address() string {
	return flag(n.Current[nodesetup.APIServerComponent], nodesetup.APIServerComponent, "advertise-address")
}

// identity returns the flags of a component that must not change, because the restore, the other members and the
// certificates rely on them.
func identity(component string) []string {
	switch component {
	case nodesetup.EtcdComponent:
		return []string{"name", "initial-advertise-peer-urls"}
	case nodesetup.APIServerComponent:
		return []string{"advertise-address", "secure-port", "etcd-prefix"}
	}
	return nil
}

// Adapt returns an earlier manifest of a component for this node: etcd's names the directories of the restored data.
// It returns an error if the manifest is for another machine or address.
func (n Node) Adapt(component string, m *staticpod.Manifest) (*staticpod.Manifest, error) {
	now := n.Current[component]
	if m.Pod.Name != now.Pod.Name || m.Pod.Namespace != now.Pod.Namespace {
		return nil, fmt.Errorf("its pod is %s/%s instead of %s/%s", m.Pod.Namespace, m.Pod.Name, now.Pod.Namespace, now.Pod.Name)
	}
	if _, err := m.Program(component); err != nil {
		return nil, err
	}

	for _, name := range identity(component) {
		was := flag(m, component, name)
		is := flag(now, component, name)
		if was != is {
			return nil, fmt.Errorf("it has --%s=%s instead of %q", name, was, is)
		}
	}

	if component != nodesetup.EtcdComponent {
		return m, nil
	}
	if !slices.Contains([]string{"", "false"}, flag(m, component, "force-new-cluster")) {
		return nil, errors.New("it has --force-new-cluster, which would remove the other members")
	}
	return n.place(m)
}

// place returns etcd's manifest with the directories of the restored data.
func (n Node) place(m *staticpod.Manifest) (*staticpod.Manifest, error) {
	storage, err := m.Storage()
	if err != nil {
		return nil, err
	}

	if (storage.WAL == nil) != (n.WAL == "") {
		return nil, errors.New("only one of it and the current manifest has --wal-dir")
	}
	if storage.Data.HostPath() == n.Data && (storage.WAL == nil || storage.WAL.HostPath() == n.WAL) {
		return m, nil
	}

	edits, err := m.Edits(storage, n.Data, n.WAL)
	if err != nil {
		return nil, err
	}
	return m.Apply(edits...)
}

// Image returns the image of a component in its manifest, or "" if there is none.
func Image(m *staticpod.Manifest, component string) string {
	if m == nil {
		return ""
	}
	c, err := m.Program(component)
	if err != nil {
		return ""
	}
	return c.Image
}

// flag returns the value of a component's flag, or "" if the manifest does not show it.
func flag(m *staticpod.Manifest, component, name string) string {
	if m == nil {
		return ""
	}
	value, _ := m.FlagValue(component, name)
	return value
}

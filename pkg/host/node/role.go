package node

import (
	"encoding/json"
	"errors"
	"net/url"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Role returns the role of this host. A part that is missing belongs to the role, unless something shows that
// it runs on other hosts. During a restore, which moves manifests away, its plan determines the role.
func (f *Facts) Role() layout.Role {
	if role, known := f.Runs.role(); known {
		return role
	}
	return layout.Role{Etcd: !f.usesOtherHosts(), APIServer: f.Layout.Name != layout.EtcdOnly}
}

// role returns the role of the host according to the plan of an unfinished restore.
func (r *Runs) role() (role layout.Role, known bool) {
	for _, run := range r.Runs {
		if run.Err != nil || run.Unfinished() == nil {
			continue
		}

		var plan struct {
			Node struct {
				Manifests []struct{ Component string }
			}
		}
		if err := json.Unmarshal(run.Plan, &plan); err != nil { // the plan of another kind of run
			continue
		}

		for _, m := range plan.Node.Manifests {
			role.Etcd = role.Etcd || m.Component == "etcd"
			role.APIServer = role.APIServer || m.Component == "kube-apiserver"
			known = true
		}
	}
	return role, known
}

// usesOtherHosts reports whether this host has no etcd, and its API server uses the etcds of other hosts.
func (f *Facts) usesOtherHosts() bool {
	if !errors.Is(f.Etcd.Err, staticpod.ErrNoEtcd) || f.running != nil {
		return false
	}
	servers, err := f.Manifests.EtcdServers()
	if err != nil {
		return false
	}
	if len(servers) == 0 {
		return false
	}

	own := f.Manifests.advertised()
	return !slices.ContainsFunc(servers, func(server string) bool {
		u, err := url.Parse(server)
		return err != nil || notation.IsLoopback(u.Hostname()) || u.Hostname() == own || u.Hostname() == f.Hostname
	})
}

// advertised returns the address that the node's API server advertises, or "" if it is not known.
func (m *Manifests) advertised() string {
	file, err := m.component("kube-apiserver")
	if err != nil {
		return ""
	}
	address, _ := file.Manifest.FlagValue("kube-apiserver", "advertise-address")
	return address
}

// otherHosts returns the configuration of a client for the etcds that the API server uses.
func (m *Manifests) otherHosts(node kubeadm.Node) (etcdclient.Config, error) {
	file, err := m.component("kube-apiserver")
	if err != nil {
		return etcdclient.Config{}, err
	}

	cfg := etcdclient.Config{Found: true}
	if cfg.Endpoints, err = m.EtcdServers(); err != nil {
		return etcdclient.Config{}, err
	}

	for flag, field := range map[string]*string{"etcd-cafile": &cfg.CAFile, "etcd-certfile": &cfg.CertFile, "etcd-keyfile": &cfg.KeyFile} {
		value, path, err := file.Manifest.FlagFile("kube-apiserver", flag)
		if err != nil {
			return etcdclient.Config{}, err
		}
		if value != "" {
			*field = node.Path(path)
		}
	}
	return cfg, nil
}

package kubeadm

import (
	"path"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// Places contains the directories of a node that differ between installations.
type Places struct {
	Certificates string // kubeadm's certificatesDir
	Manifests    string // the kubelet's staticPodPath
}

// DefaultPlaces returns the places of a node with kubeadm's defaults.
func DefaultPlaces() Places {
	return Places{Certificates: nodesetup.DefaultCertificates, Manifests: nodesetup.DefaultManifests}
}

// AuthorityFiles returns the files in kubeadm's certificatesDir that all control-plane nodes of a cluster have in
// common. With other ones, the certificates and tokens of the cluster would be invalid.
func AuthorityFiles() []string {
	return []string{"ca.crt", "ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key", "sa.key", "sa.pub"}
}

// Issued returns the paths of the certificates and keys that kubeadm creates for each machine.
func (p Places) Issued() (paths []string) {
	for _, name := range []string{
		"apiserver", "apiserver-etcd-client", "apiserver-kubelet-client", "front-proxy-client", "etcd/server", "etcd/peer", "etcd/healthcheck-client",
	} {
		paths = append(paths, path.Join(p.Certificates, name+".crt"), path.Join(p.Certificates, name+".key"))
	}
	return paths
}

// IsRemade reports whether kubeadm writes a new version of the file for each machine. The name must match exactly,
// because users give their own files similar names.
func (p Places) IsRemade(name string) bool {
	remade := p.Issued()
	for _, user := range []string{"admin", "super-admin", "controller-manager", "scheduler", "kubelet", "bootstrap-kubelet"} {
		remade = append(remade, path.Join(nodesetup.KubernetesDir, user+".conf"))
	}
	for _, dir := range []string{p.Manifests, nodesetup.DefaultManifests, OldManifests} {
		for _, component := range nodesetup.Components() {
			remade = append(remade, path.Join(dir, component+".yaml"))
		}
	}
	return slices.Contains(remade, name)
}

package kubeadm

import (
	"cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// EtcdOf returns the Etcd in the Setup of a node that has these manifests, by component. It is for callers that cannot read
// the node, but have its mirror pods.
func EtcdOf(manifests map[string]*staticpod.Manifest) nodesetup.Etcd {
	pods := controlPlane(manifests)
	return pods.etcd(cmp.Or(pods.certificatesDir(), nodesetup.DefaultCertificates), nodesetup.DefaultDataDir)
}

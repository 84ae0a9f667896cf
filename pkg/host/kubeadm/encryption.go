package kubeadm

import (
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// APIServerManifest reads the manifest of the node's API server.
func (n Node) APIServerManifest() (*staticpod.Manifest, error) {
	folder, err := n.ReadManifests(n.ManifestFolder())
	if err != nil {
		return nil, err
	}
	file, err := folder.Component(nodesetup.APIServerComponent)
	if err != nil {
		return nil, err
	}
	return file.Manifest, nil
}

// EncryptionConfigPath returns the path of an API server's encryption configuration on its node, or "" if it has none.
func EncryptionConfigPath(m *staticpod.Manifest) (string, error) {
	_, path, err := m.FlagFile(nodesetup.APIServerComponent, EncryptionFlag)
	return path, err
}

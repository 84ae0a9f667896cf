package cli

import (
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// APIServer is the name of the API server's program, and of its component.
const APIServer = "kube-apiserver"

// ProviderConfigFlag is the flag for the encryption configuration, with the same name as in the API server.
const ProviderConfigFlag = "encryption-provider-config"

// APIServerManifest reads the manifest of a node's API server.
func APIServerManifest(node kubeadm.Node) (*staticpod.Manifest, error) {
	folder, err := staticpod.Read(node.ManifestFolder())
	if err != nil {
		return nil, err
	}
	file, err := folder.Component(APIServer)
	if err != nil {
		return nil, err
	}
	return file.Manifest, nil
}

// EncryptionConfigPath returns the path of an API server's encryption configuration on its node, or "" if it has none.
func EncryptionConfigPath(m *staticpod.Manifest) (string, error) {
	_, path, err := m.FlagFile(APIServer, ProviderConfigFlag)
	return path, err
}

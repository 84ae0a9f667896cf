package rendezvous

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// PeerFiles returns the files in the flags of etcd's manifest, as returned by host.Path. A file is "" if its flag is not set.
func PeerFiles(m *staticpod.Manifest, host kubeadm.Node) (Files, error) {
	etcd, err := m.Etcd()
	if err != nil {
		return Files{}, err
	}
	flags, err := etcd.EtcdFlags()
	if err != nil {
		return Files{}, err
	}

	var files Files
	for name, file := range map[string]*string{
		"peer-cert-file": &files.Cert, "peer-key-file": &files.Key, "peer-trusted-ca-file": &files.CA,
		"peer-client-cert-file": &files.ClientCert, "peer-client-key-file": &files.ClientKey,
	} {
		flag, err := flags.Get(name)
		if err != nil {
			return Files{}, err
		}
		if flag.Value == "" {
			continue
		}

		path, err := m.HostPath(etcd, flag.Value)
		if err != nil {
			return Files{}, fmt.Errorf("--%s: %w", name, err)
		}
		*file = host.Path(path)
	}
	return files, nil
}

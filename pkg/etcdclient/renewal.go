package etcdclient

import (
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// renewAll returns the command with which kubeadm renews its certificates. If the CA certificate lies next to its key as on a
// node of kubeadm, the command names that directory. Otherwise the file may be a copy, whose path says nothing about the node.
func (c Config) renewAll() string {
	setup := nodesetup.Default()
	dir, found := strings.CutSuffix(c.CAFile, "/etcd/ca.crt")
	if _, err := os.Stat(dir + "/etcd/ca.key"); found && err == nil {
		setup.Certificates = dir
	}
	return setup.Kubeadm("certs renew all")
}

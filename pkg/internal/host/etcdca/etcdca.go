// Package etcdca determines whether kubeadm can create and renew certificates of etcd's CA on a host.
package etcdca

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/internal/base/reason"
)

// Elsewhere returns what the user has to do besides kubeadm's command that creates or renews a certificate, because the
// key of etcd's CA is on another host. If etcd runs on its own hosts, kubeadm's guide leaves that key on only one of them.
// pki is kubeadm's directory for certificates. Elsewhere returns "" if the key is on this host, if it is not known whether
// it is, or if another CA signs the certificate.
func Elsewhere(pki, cert, ca string) (note string, why reason.Code) {
	missing := func(name string) bool {
		_, err := os.Stat(filepath.Join(pki, name))
		return errors.Is(err, fs.ErrNotExist)
	}
	switch {
	case filepath.Clean(ca) != filepath.Join(pki, "etcd/ca.crt"):
	case filepath.Clean(cert) == filepath.Join(pki, "apiserver-etcd-client.crt") && missing("etcd/server.crt"): // without an etcd, kubeadm ignores the certificate, even with the key
		return "on the etcd host that has etcd/ca.key, run this command, and copy apiserver-etcd-client.crt and .key from there", reason.RenewOnEtcdHost
	case missing("etcd/ca.key"):
		return "copy etcd/ca.key from the host that has it, and remove it after this command", reason.NoCAKey
	}
	return "", ""
}

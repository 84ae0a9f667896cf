package kubeadm

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// CAKeyElsewhere returns what the user has to do besides kubeadm's command that creates or renews a certificate, because the
// key of the CA is not on this host. If etcd runs on its own hosts, kubeadm's guide leaves the key of etcd's CA on only one
// of them. With an external CA, no node has the cluster's key, and "kubeadm certs renew" succeeds without renewing anything.
// pki is kubeadm's directory for certificates. Elsewhere returns "" if the key is on this host, if it is not known whether
// it is, or if none of kubeadm's CAs signs the certificate.
func CAKeyElsewhere(pki, cert, ca string) (note string, why reason.Code) {
	missing := func(name string) bool {
		_, err := os.Stat(filepath.Join(pki, name))
		return errors.Is(err, fs.ErrNotExist)
	}
	switch {
	case filepath.Clean(ca) == filepath.Join(pki, "ca.crt") && missing("ca.key") && !missing("ca.crt"):
		return "kubeadm signs nothing without ca.key, so get a new certificate from your external CA; or copy ca.key next to ca.crt, and remove it after this command", reason.NoCAKey
	case filepath.Clean(ca) != filepath.Join(pki, "etcd/ca.crt"):
	case filepath.Clean(cert) == filepath.Join(pki, "apiserver-etcd-client.crt") && missing("etcd/server.crt"): // without an etcd, kubeadm ignores the certificate, even with the key
		return "on the etcd host that has etcd/ca.key, run this command, and copy apiserver-etcd-client.crt and .key from there", reason.RenewOnEtcdHost
	case missing("etcd/ca.key"):
		return "copy etcd/ca.key from the host that has it, and remove it after this command", reason.NoCAKey
	}
	return "", ""
}

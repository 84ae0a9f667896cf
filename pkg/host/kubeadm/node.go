package kubeadm

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Node is the file system of a control-plane node.
type Node struct {
	Root string // where its root directory is mounted; "": the node is this machine

	// Parsed contains the manifests that were parsed before. nil: Read creates it.
	Parsed *staticpod.Cache

	read *reading // nil unless Read has returned this Node
}

// Path returns where this program finds a path of the node.
func (n Node) Path(path string) string {
	if n.Root == "" {
		return filepath.Clean(path)
	}
	return filepath.Join(n.Root, path)
}

// Resolve is Path, but follows symbolic links as the node would. The target of an absolute one is a path of the node.
func (n Node) Resolve(path string) string {
	if n.Root == "" {
		return n.Path(path)
	}
	return disk.Locate(n.Root, path)
}

// ManifestFolder returns the directory from which the kubelet runs static pods.
func (n Node) ManifestFolder() string { return n.Path(n.Setup().Manifests) }

// ReadManifests reads the current manifests in a directory, at a path that Path or Resolve has returned.
func (n Node) ReadManifests(dir string) (*staticpod.Folder, error) {
	if n.Parsed == nil {
		return staticpod.Read(dir)
	}
	return n.Parsed.Read(dir)
}

// PKI returns the path of a file in kubeadm's directory for certificates.
func (n Node) PKI(name string) string { return n.Path(n.Setup().PKI(name)) }

// KubeletClient returns the file with the certificate and key that the kubelet uses for the
// API server. It is a symbolic link, which the kubelet changes when it renews the certificate.
func (n Node) KubeletClient() string { return n.Path(n.Setup().Kubelet.Client()) }

// KubeletConfig returns the path of the kubelet's kubeconfig.
func (n Node) KubeletConfig() string { return n.Path(n.Setup().Kubelet.Kubeconfig) }

// AdminConfigs returns the kubeconfigs of the cluster's administrators: admin.conf, whose
// rights depend on a role in the cluster, then super-admin.conf, which has all rights.
func (n Node) AdminConfigs() []string {
	return []string{n.Path(nodesetup.AdminConfig), n.Path(nodesetup.SuperAdminConfig)}
}

// EtcdBackups returns the copies of the data directory that upgrades have left, the oldest
// first. Each contains a directory etcd.
func (n Node) EtcdBackups() ([]string, error) {
	return filepath.Glob(n.Path(nodesetup.UpgradeDir + "/kubeadm-backup-etcd-*"))
}

// maxLinks is how many symbolic links ReadFile follows. A file behind more links is not read.
const maxLinks = 8

// ReadFile reads a file of the node at a path that Path has returned. The target of an
// absolute symbolic link is a path of the node, not of this machine.
func (n Node) ReadFile(name string) ([]byte, error) {
	for range maxLinks {
		target, err := os.Readlink(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, err
		case err != nil: // not a link
			text, err := bounded.ReadFile(name, bounded.File)
			return text, hint.Unreadable(err, name)
		case filepath.IsAbs(target):
			name = n.Path(target)
		default:
			name = filepath.Join(filepath.Dir(name), target)
		}
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: errors.New("too many links")}
}

package kubeadm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/internal/kube/yamledit"
)

// Node is the file system of a control-plane node.
type Node struct {
	Root string // where its root directory is mounted; "": the node is this machine
}

// Path returns where this program finds a path of the node.
func (n Node) Path(path string) string {
	if n.Root == "" {
		return filepath.Clean(path)
	}
	return filepath.Join(n.Root, path)
}

// ManifestFolder returns kubeadm's directory for static pods.
func (n Node) ManifestFolder() string { return n.Path("/etc/kubernetes/manifests") }

// PKI returns the path of a file in kubeadm's directory for certificates.
func (n Node) PKI(name string) string { return n.Path(filepath.Join("/etc/kubernetes/pki", name)) }

// KubeletClient returns the file with the certificate and key that the kubelet uses for the
// API server. It is a symbolic link, which the kubelet changes when it renews the certificate.
func (n Node) KubeletClient() string {
	return n.Path("/var/lib/kubelet/pki/kubelet-client-current.pem")
}

// AdminConfigs returns the kubeconfigs of the cluster's administrators: admin.conf, whose
// rights depend on a role in the cluster, then super-admin.conf, which has all rights.
func (n Node) AdminConfigs() []string {
	return []string{n.Path("/etc/kubernetes/admin.conf"), n.Path("/etc/kubernetes/super-admin.conf")}
}

// EtcdBackups returns the copies of the data directory that upgrades have left, the oldest
// first. Each contains a directory etcd.
func (n Node) EtcdBackups() ([]string, error) {
	return filepath.Glob(n.Path("/etc/kubernetes/tmp/kubeadm-backup-etcd-*"))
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
			text, err := os.ReadFile(name)
			return text, hint.Unreadable(err, name)
		case filepath.IsAbs(target):
			name = n.Path(target)
		default:
			name = filepath.Join(filepath.Dir(name), target)
		}
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: errors.New("too many links")}
}

// The ConfigMap with kubeadm's configuration, and its key.
const (
	ConfigNamespace = "kube-system"
	ConfigMap       = "kubeadm-config"
	ConfigKey       = "ClusterConfiguration"
)

// DataDir returns etcd.local.dataDir of a ClusterConfiguration. kubeadm writes it into etcd's
// manifest with each upgrade.
func DataDir(config []byte) (string, error) {
	_, v, err := dataDir(config)
	if err != nil {
		return "", err
	}
	dir, _ := v.Text()
	return dir, nil
}

// SetDataDir returns the configuration with another etcd.local.dataDir and no other change.
func SetDataDir(config []byte, dir string) ([]byte, error) {
	if !path.IsAbs(dir) || path.Clean(dir) != dir {
		return nil, fmt.Errorf("%w of kubeadm: etcd.local.dataDir: %q is not an absolute path to a directory", ErrConfig, dir)
	}
	doc, v, err := dataDir(config)
	if err != nil {
		return nil, err
	}
	edited, err := doc.Replace(v, dir)
	if err != nil {
		return nil, fmt.Errorf("change etcd.local.dataDir: %w", err)
	}
	return edited, nil
}

func dataDir(config []byte) (*yamledit.Document, yamledit.Value, error) {
	none := yamledit.Value{}
	doc, err := yamledit.Parse(config)
	if err != nil {
		return nil, none, fmt.Errorf("%w of kubeadm: %w", ErrConfig, err)
	}
	if kind, _ := doc.Root().Get("kind").Text(); kind != "ClusterConfiguration" {
		return nil, none, fmt.Errorf("%w of kubeadm: its kind is %q, not ClusterConfiguration", ErrConfig, kind)
	}
	etcd := doc.Root().Get("etcd")
	if !etcd.Get("external").IsNull() {
		return nil, none, ErrExternal
	}
	v := etcd.Get("local", "dataDir")
	if dir, ok := v.Text(); !ok || dir == "" {
		return nil, none, hint.New(fmt.Errorf("%w of kubeadm: it has no etcd.local.dataDir", ErrConfig),
			"add dataDir below etcd and local: %s", hint.Kubectl("-n %s edit configmap %s", ConfigNamespace, ConfigMap))
	}
	return doc, v, nil
}

// Version returns the version of Kubernetes in a ClusterConfiguration, "" if there is none.
func Version(config []byte) string {
	doc, err := yamledit.Parse(config)
	if err != nil {
		return ""
	}
	version, _ := doc.Root().Get("kubernetesVersion").Text()
	return version
}

// tag matches a version, which a build number and an architecture can follow.
var tag = regexp.MustCompile(`^v?([0-9]+\.[0-9]+\.[0-9]+(?:-(?:alpha|beta|rc)\.[0-9]+)?)(?:-[0-9]+)?(?:-(?:amd64|arm64|arm|ppc64le|s390x))?$`)

// EtcdVersion returns the version of etcd in the name of its image.
func EtcdVersion(image string) (*semver.Version, error) { return ImageVersion(image) }

// ImageVersion returns the version of the program in the name of an image: 3.6.6 for
// registry.k8s.io/etcd:3.6.6-0 and for mirror.example:5000/etcd:v3.6.6@sha256:...
// It fails for a name that has only a digest.
func ImageVersion(image string) (*semver.Version, error) {
	name, _, _ := strings.Cut(image, "@")
	last := name[strings.LastIndex(name, "/")+1:] // a registry may have a port
	_, version, tagged := strings.Cut(last, ":")
	if !tagged {
		return nil, fmt.Errorf("%w: image %q has no tag", ErrVersion, image)
	}
	match := tag.FindStringSubmatch(version)
	if match == nil {
		return nil, fmt.Errorf("%w: the tag of image %q is not a version", ErrVersion, image)
	}
	v, err := semver.NewVersion(match[1])
	if err != nil {
		return nil, fmt.Errorf("%w: image %q: %w", ErrVersion, image, err)
	}
	return v, nil
}

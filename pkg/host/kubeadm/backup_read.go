package kubeadm

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// MissingFiles returns the files of a node that pods need, that kubeadm does not create, and that do not exist. locate
// returns where a path of the node is on this machine.
func MissingFiles(pods []*staticpod.Manifest, places Places, locate func(string) string) ([]string, error) {
	f := &BackupFiles{locate: locate, places: places, taken: map[string]file{}}
	for _, m := range pods {
		if err := f.readBy(m, false); err != nil {
			return nil, err
		}
	}
	return f.missing, nil
}

// readBy adds the files of the node that the containers of a pod read. server is true for the API server:
// confined helper pods also mount the directories that it mounts.
func (f *BackupFiles) readBy(m *staticpod.Manifest, server bool) error {
	for _, c := range slices.Concat(m.Pod.InitContainers, m.Pod.Containers) {
		r := reader{f, m, &c, server}
		for _, named := range slices.Concat(namedBy(&c), mountedBy(m, &c)) {
			if err := r.read(named); err != nil {
				return err
			}
		}
	}
	return nil
}

// reader adds the files that one container reads.
type reader struct {
	*BackupFiles
	pod    *staticpod.Manifest
	c      *staticpod.Container
	server bool
}

// read adds the file at a path in the container, and the files that are named in it.
func (r reader) read(named reference) error {
	host, err := r.pod.HostPath(r.c, named.path)
	if err != nil {
		return nil //nolint:nilerr // the file is in the image, or this is not a path
	}
	if _, twice := r.taken[host]; twice || r.places.IsRemade(host) {
		return nil
	}

	info, err := os.Stat(r.locate(host))
	switch {
	case !named.needed:
	case errors.Is(err, fs.ErrNotExist):
		if !slices.Contains(r.missing, host) {
			r.missing = append(r.missing, host)
		}
		r.omit(host + " is not there")
	case err == nil && info.IsDir():
		return r.readDirectory(named.path, host)
	}

	data, err := r.take(host, r.c.Name, !r.isMounted(host))
	if err != nil {
		return err
	}
	if bytes.HasPrefix(data, []byte("-----BEGIN")) {
		return nil
	}

	for _, inner := range namedIn(named.path, data) {
		innerHost, err := r.pod.HostPath(r.c, inner.path)
		if err != nil {
			continue
		}
		if !inner.needed && !disk.Exists(r.locate(innerHost)) {
			continue
		}
		if err := r.read(inner); err != nil {
			return err
		}
	}
	return nil
}

// readDirectory adds the files in a directory with configuration, which has the path dir in the container.
func (r reader) readDirectory(dir, host string) error {
	entries, err := os.ReadDir(r.locate(host))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := r.read(reference{path.Join(dir, e.Name()), e.IsDir()}); err != nil {
			return err
		}
	}
	return nil
}

// public matches directories with public CA certificates, which confined helper pods do not mount.
var public = regexp.MustCompile(`^/(etc/(ssl|pki|ca-certificates)|usr/(local/)?share/ca-certificates)/`)

// isMounted reports whether a helper pod can read the file as well, even if it only mounts some directories of the node.
func (r reader) isMounted(host string) bool {
	if strings.HasPrefix(host, nodesetup.KubernetesDir+"/") || strings.HasPrefix(host, r.places.Certificates+"/") {
		return true
	}
	return r.server && !public.MatchString(host)
}

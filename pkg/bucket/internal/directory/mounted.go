package directory

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/internal/base/mounttable"
)

// mounts finds the mount point of a path.
type mounts struct {
	fstab, info string // files: the file systems to mount, and those that are mounted
	last        string // the mount point that missing found last
}

// missing returns the mount point that should contain path, if it is not mounted now. Candidates are the network
// file systems in fstab, and the mount point that contained path at the previous call. "" means that none is missing,
// or that this is unknown. Network file systems may be mounted long after this program starts, and unmounted before it
// ends.
func (m *mounts) missing(path string) string {
	mounted, _ := mounttable.Mounted(m.info) // nil if it cannot be read
	if mounted == nil {
		return ""
	}
	if full, err := filepath.Abs(path); err == nil {
		path = full
	}
	contains := func(at string) bool { return path == at || strings.HasPrefix(path, strings.TrimSuffix(at, "/")+"/") }
	for _, at := range append(m.configured(isRemote), m.last) {
		if at != "" && contains(at) && !slices.Contains(mounted, at) {
			return at
		}
	}
	m.last = ""
	for _, at := range mounted {
		if contains(at) && len(at) > len(m.last) {
			m.last = at
		}
	}
	return ""
}

// configured returns the mount points of the entries in fstab for which include returns true.
func (m *mounts) configured(include func(mounttable.Entry) bool) (paths []string) {
	entries, _ := mounttable.Configured(m.fstab) // nil if it cannot be read
	for _, e := range entries {
		if include(e) {
			paths = append(paths, e.Path)
		}
	}
	return paths
}

// isRemote reports whether an entry of fstab is about a file system that needs the network.
func isRemote(e mounttable.Entry) bool {
	if e.Options == nil {
		return false
	}
	remote := []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "sshfs", "s3fs", "lustre", "9p"}
	return slices.Contains(e.Options, "_netdev") || slices.Contains(remote, strings.TrimPrefix(e.Type, "fuse."))
}

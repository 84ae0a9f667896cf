package node

import "github.com/etcd-restore/etcd-restore/pkg/internal/host/mounts"

// Locate returns where this program finds a path of the node that may contain symbolic links.
func (c Config) Locate(path string) string {
	if c.Root.Root == "" {
		return path
	}
	return mounts.Locate(c.Root.Root, path)
}

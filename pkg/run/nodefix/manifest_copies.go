package nodefix

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// The limits of the search for copies, for each place. Beyond them, a copy is not found.
const (
	maxDepth   = 4 // enough for kubeadm's backups, and for a copy of its whole directory in a home directory
	maxEntries = 100_000
)

// copies returns the manifests of a component that the kubelet does not run, newest first. A move counts as a change.
func (n *Node) copies(ctx context.Context, component string) (all []staticpod.File) {
	keyword := strings.TrimSuffix(strings.TrimPrefix(component, "kube-"), "-manager")
	parked := n.Host.Path(nodesetup.ParkedDir(n.Setup.Manifests)) // belongs to runs
	seen := map[string]bool{}

	for _, place := range append(n.Setup.ManifestDirs(), "/opt", "/backup", "/var/backups") {
		root := n.Host.Path(place)
		entries := 0
		_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error { // unreadable directories are skipped
			entries++
			switch {
			case entries > maxEntries || ctx.Err() != nil:
				return filepath.SkipAll
			case err != nil:
			case d.IsDir() && (path == parked || strings.Count(path[len(root):], "/") >= maxDepth):
				return filepath.SkipDir
			case d.Type().IsRegular() && strings.Contains(d.Name(), keyword) && !seen[path]:
				seen[path] = true
				if file := staticpod.ReadCopy(path, os.Geteuid()); file.IsPod(component) {
					all = append(all, file)
				}
			}
			return nil
		})
	}

	slices.SortFunc(all, func(a, b staticpod.File) int {
		return cmp.Or(b.Changed.Compare(a.Changed), cmp.Compare(a.Path, b.Path))
	})
	return all
}

package nodefix

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// laterWrites describes the writes that leave the cluster if etcd starts with the data chosen, or returns "". It compares that
// data with the directories in the node's facts, and with others. A directory does not count if a restore or a rejoin has
// replaced it, or if etcd has served the chosen data since.
func (n *Node) laterWrites(chosen evidence.Source, others ...evidence.Source) string {
	if n.Data.Running && n.Data.Dir.Path == chosen.Name {
		return ""
	}

	all := append(slices.Clone(others), n.Data.Source)
	for _, f := range n.Data.Found {
		f.Source.Name = f.Path
		all = append(all, f.Source)
	}

	neverServed := datacopy.Unstarted(chosen.ConsistentIndex, len(chosen.Members))
	seen := []string{chosen.Name}
	var texts []string
	for _, other := range all {
		if other.Name == "" || slices.Contains(seen, other.Name) || n.isReplaced(other.Name) {
			continue
		}
		seen = append(seen, other.Name)

		written := n.written(other.Name)
		switch {
		case written.IsZero(), !neverServed && !written.After(n.written(chosen.Name)):
		case other.Proven == 0:
			texts = append(texts, "any later writes in "+other.Name+", which cannot be read")
		case other.Changed()+other.Ahead > chosen.Changed()+chosen.Ahead:
			texts = append(texts, fmt.Sprintf("the later writes in %s (revision %d, written %sZ)", other.Name, other.Highest(), written.UTC().Format(time.DateTime)))
		}
	}
	if len(texts) == 0 {
		return ""
	}
	return fmt.Sprintf("%s, because etcd starts with revision %d in %s", strings.Join(texts, ", and "), chosen.Changed(), chosen.Name)
}

// isReplaced reports whether the data in a directory is from before a restore or a rejoin.
func (n *Node) isReplaced(dir string) bool {
	return notation.IsAside(dir) || slices.ContainsFunc(n.Data.Found, func(f node.Found) bool { return f.Path == dir && f.Replaced })
}

// written returns when the database in a directory was last written, or zero if there is none.
func (n *Node) written(dir string) time.Time {
	info, err := os.Stat(datadir.DBPath(n.Host.Path(dir)))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// checkDisks returns an error if etcd has its data on a disk that is not mounted, according to one of its manifests. The data
// in another directory may then be older.
func (n *Node) checkDisks(ctx context.Context, manifests ...staticpod.File) error {
	var dirs []string
	for _, file := range manifests {
		if !file.IsPod(nodesetup.EtcdComponent) {
			continue
		}
		e := node.EtcdOf(file)
		if e.Err != nil || e.FlagsErr != nil || e.StorageErr != nil {
			continue
		}
		dirs = append(dirs, e.Storage.Data.HostPath())
		if e.Storage.WAL != nil {
			dirs = append(dirs, e.Storage.WAL.HostPath())
		}
	}
	return disk.CheckMounts(ctx, n.Host.Root, dirs...)
}

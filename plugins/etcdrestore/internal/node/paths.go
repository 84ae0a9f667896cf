package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// locate returns where this program finds a path that a workstation has named. A confined helper pod has mounted the uploads, and
// reaches all other files below --rootfs.
func (o *NodeOptions) locate(path string) string {
	if o.RootFS == "" || slices.Contains(o.lendingDirs(), filepath.Dir(path)) {
		return path
	}
	return disk.Locate(o.RootFS, path)
}

// withoutRoot returns a text with paths as they are on the node.
func (o *NodeOptions) withoutRoot(text string) string {
	if root := filepath.Clean(o.RootFS); len(root) > 1 {
		return strings.NewReplacer(root+"/", "/", root, "/").Replace(text)
	}
	return text
}

// asOnNode applies withoutRoot to an error and its hint.
func (o *NodeOptions) asOnNode(err error) error {
	if err == nil {
		return nil
	}
	renamed := fmt.Errorf("%s%.0w", o.withoutRoot(fmt.Sprint(err)), err)
	if o.withoutRoot(hint.Of(err)) != hint.Of(err) {
		return hint.New(renamed, "%s", hint.Func(func(t hint.Target) string { return o.withoutRoot(t.Hint(err)) }))
	}
	return renamed
}

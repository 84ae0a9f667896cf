package node

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// lend saves a snapshot that a workstation will download. If the disk is full or read-only, it uses a spare directory.
func (o *NodeSaveOptions) lend(ctx context.Context) error {
	first := o.lendIn(ctx, o.Uploads())
	if !nodeserver.IsUnwritable(first) || len(o.SpareUploads()) == 0 {
		return first
	}

	failure := hint.New(first, "make %s writable and free some space there, or save to another disk of the node: %s", hint.Path(o.StateDir), hint.OnNode("save", "FILE"))
	if !o.fitsInMemory(ctx) {
		return failure
	}

	for _, dir := range o.SpareUploads() {
		if transport.MakeFolder(dir) != nil {
			continue
		}
		err := o.lendIn(ctx, dir)
		if err == nil {
			o.printWarnings([]string{fmt.Sprintf("the node has made the snapshot in %s: %v", dir, first)})
		}
		if !nodeserver.IsUnwritable(err) {
			return err
		}
	}
	return failure
}

func (o *NodeSaveOptions) lendIn(ctx context.Context, dir string) (err error) {
	if o.File, err = nodeserver.LentPath(dir, o.Lend); err != nil {
		return err
	}
	return o.save(ctx)
}

// fitsInMemory reports whether twice the size of the source is available, because a spare directory may be a tmpfs.
func (o *NodeSaveOptions) fitsInMemory(ctx context.Context) bool {
	size, err := o.sourceSize(ctx)
	if err != nil {
		return false
	}
	text, _ := bounded.ReadFile("/proc/meminfo", bounded.File) // an empty text has no number
	_, value, _ := strings.Cut(string(text), "MemAvailable:")
	var kib int64
	_, err = fmt.Sscan(value, &kib)
	return err == nil && kib<<10 >= 2*size
}

// sourceSize returns the size of the named path, or else of the member's database.
func (o *NodeSaveOptions) sourceSize(ctx context.Context) (int64, error) {
	if o.path != "" {
		return disk.SizeOf(o.Locate(o.path)), nil
	}
	facts, err := o.Look(ctx)
	if err != nil {
		return 0, err
	}
	return facts.Data.DBSize, nil
}

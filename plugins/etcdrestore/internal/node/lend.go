package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// lend saves a snapshot that a workstation will download. If the disk is full or read-only, it uses a spare directory.
func (o *NodeSaveOptions) lend(ctx context.Context) error {
	first := o.lendIn(ctx, o.uploads())
	if !isUnwritable(first) || len(o.spareUploads()) == 0 {
		return first
	}

	failure := hint.New(first, "make %s writable and free some space there, or save to another disk of the node: %s", hint.Path(o.StateDir), hint.OnNode("save", "FILE"))
	if !o.fitsInMemory(ctx) {
		return failure
	}

	for _, dir := range o.spareUploads() {
		if transport.MakeFolder(dir) != nil {
			continue
		}
		err := o.lendIn(ctx, dir)
		if err == nil {
			o.printWarnings([]string{fmt.Sprintf("the node has made the snapshot in %s: %v", dir, first)})
		}
		if !isUnwritable(err) {
			return err
		}
	}
	return failure
}

func (o *NodeSaveOptions) lendIn(ctx context.Context, dir string) (err error) {
	if o.File, err = lentPath(dir, o.Lend); err != nil {
		return err
	}
	return o.save(ctx)
}

// isUnwritable reports whether err is caused by a full or read-only disk.
func isUnwritable(err error) bool {
	return errors.Is(err, durable.ErrNoSpace) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EROFS)
}

// wasNotCreated reports whether dir is missing because of err, a full or read-only disk. The error alone does not
// show that, because mkdir may also return it for a directory that exists.
func wasNotCreated(dir string, err error) bool {
	if !isUnwritable(err) {
		return false
	}
	_, err = os.Lstat(dir)
	return errors.Is(err, fs.ErrNotExist)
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
		return disk.SizeOf(o.locate(o.path)), nil
	}
	facts, err := o.look(ctx)
	if err != nil {
		return 0, err
	}
	return facts.Data.DBSize, nil
}

// spareUploads returns the directories that can replace the one for uploads. The work pod of a StatefulSet has none.
func (o *NodeOptions) spareUploads() (dirs []string) {
	if o.member != nil {
		return nil
	}
	for _, dir := range transport.SpareDirs(o.StateDir) {
		dirs = append(dirs, filepath.Join(dir, filepath.Base(transport.Uploads)))
	}
	return dirs
}

// lendingDirs returns the directory for uploads, and the spare ones that exist and belong to this user.
func (o *NodeOptions) lendingDirs() []string {
	dirs := []string{o.uploads()}
	for _, dir := range o.spareUploads() {
		if _, err := os.Lstat(dir); err == nil && transport.MakeFolder(dir) == nil {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// lentPath creates dir if necessary, and returns the path of the snapshot with a name in it.
func lentPath(dir, name string) (string, error) {
	files, err := agent.OpenStore(dir)
	if err != nil {
		return "", err
	}
	defer files.Close()
	return files.Lend(name)
}

// openLent opens the snapshot with a name.
func (o *NodeOptions) openLent(name string) (*os.File, error) {
	for _, dir := range o.lendingDirs() {
		path, err := lentPath(dir, name)
		if wasNotCreated(dir, err) {
			continue
		} else if err != nil {
			return nil, err
		}
		if file, err := os.Open(path); !errors.Is(err, fs.ErrNotExist) {
			return file, err
		}
	}
	return nil, fmt.Errorf("open the snapshot %s: %w", name, fs.ErrNotExist)
}

// drop removes the snapshot with a name, if there is one.
func (o *NodeOptions) drop(name string) error {
	var errs []error
	for _, dir := range o.lendingDirs() {
		files, err := agent.OpenStore(dir)
		if wasNotCreated(dir, err) {
			continue
		} else if err != nil {
			errs = append(errs, err)
			continue
		}
		errs = append(errs, files.Drop(name))
		files.Close()
	}
	return errors.Join(errs...)
}

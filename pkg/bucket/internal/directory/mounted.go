package directory

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// configurationTimeout limits the search for configured file systems, because zfs hangs if a pool has lost its disks.
const configurationTimeout = 10 * time.Second

// mountedDisk checks that the file system of a directory is mounted. It may be mounted long after this program starts, and
// unmounted before the program ends.
type mountedDisk struct {
	path string // the directory
	info string // the file that lists the mounted file systems
	root string // contains the configuration; "" except in tests

	mu      sync.Mutex
	checked bool   // all file systems that are configured for the directory were mounted at an earlier call
	last    string // the mount point that contained the directory at the last call; "": unknown
}

// checkWritable returns an error if a file system is missing that is configured for the directory, or has contained it.
func (d *mountedDisk) checkWritable(ctx context.Context) error {
	return d.check(ctx, func() bool { return true })
}

// checkReadable is checkWritable, but accepts an archive that exists below a mount point: it may be the only one.
func (d *mountedDisk) checkReadable(ctx context.Context) error {
	return d.check(ctx, func() bool {
		files, _ := os.ReadDir(d.path) // a missing directory is empty
		return len(files) == 0
	})
}

func (d *mountedDisk) check(ctx context.Context, needsConfigured func() bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	mounted, _ := disk.ParseMountinfo(d.info) // nil if it cannot be read
	path, err := filepath.Abs(d.path)
	if mounted == nil || err != nil {
		return nil
	}

	lost := d.last != "" && !slices.Contains(mounted, d.last)
	mustCheck := lost
	if !lost && !d.checked {
		mustCheck = needsConfigured()
	}
	if mustCheck {
		ctx, cancel := context.WithTimeout(ctx, configurationTimeout)
		defer cancel()
		if err := disk.CheckOwnMounts(ctx, d.root, path); err != nil {
			return err
		}
		d.checked = true
	}
	if lost {
		return hint.New(fmt.Errorf("%s is not mounted, and it contains the archive", d.last), "mount it again")
	}

	path = disk.Resolve(path)
	d.last = ""
	for _, at := range mounted {
		if disk.Inside(path, at) && len(at) > len(d.last) {
			d.last = at
		}
	}
	return nil
}

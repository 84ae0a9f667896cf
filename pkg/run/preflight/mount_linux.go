package preflight

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// sameMount reports whether files can be renamed from one directory to the other. They cannot if the
// directories are on different mounts of one file system. Kernels before 5.8 do not report the mount;
// then the rename itself fails.
func sameMount(a, b string) (bool, error) {
	var x, y unix.Statx_t
	for _, at := range []struct {
		path string
		st   *unix.Statx_t
	}{{a, &x}, {b, &y}} {
		if err := unix.Statx(unix.AT_FDCWD, at.path, 0, unix.STATX_BASIC_STATS|unix.STATX_MNT_ID, at.st); err != nil {
			return false, fmt.Errorf("inspect %s: %w", at.path, err)
		}
	}

	if x.Dev_major != y.Dev_major || x.Dev_minor != y.Dev_minor {
		return false, nil
	}
	known := x.Mask&y.Mask&unix.STATX_MNT_ID != 0
	return !known || x.Mnt_id == y.Mnt_id, nil
}

// access returns an error if no file can be created in dir, for example on a read-only mount.
func access(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }

// exchanges reports whether a directory is on a file system that can exchange two names in all supported kernels. NFS cannot,
// and ZFS only since version 2.2.
func exchanges(dir string) bool {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil {
		return false
	}
	switch uint32(fs.Type) { //nolint:gosec // the magic numbers have 32 bits
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}

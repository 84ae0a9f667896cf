package disk

import (
	"errors"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// isMounted reports whether a file system is mounted at dir. bind reports whether this may be a bind mount,
// which can have the same device as the parent directory.
func isMounted(dir string, bind bool) (bool, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_BASIC_STATS, &st)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	if st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT == 0 { // Linux before 5.8: only the device number shows a mount
		var parent unix.Statx_t
		err := unix.Statx(unix.AT_FDCWD, filepath.Dir(dir), 0, unix.STATX_BASIC_STATS, &parent)
		other := parent.Dev_major != st.Dev_major || parent.Dev_minor != st.Dev_minor
		if err == nil && !other && bind {
			err = errOldKernel
		}
		return other, err
	}

	if st.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return false, nil
	}

	var space unix.Statfs_t
	if err := unix.Statfs(dir, &space); err != nil {
		return false, err
	}
	return space.Type != unix.AUTOFS_SUPER_MAGIC, nil // an autofs mount point whose file system is not mounted yet
}

var errOldKernel = errors.New("unknown before Linux 5.8")

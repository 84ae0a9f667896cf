package node

import (
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// filesToStart is the number of files that etcd may create when it starts: to check that it can write, and
// for its log. With fewer free inodes, the disk counts as full.
const filesToStart = 8

func (d *Directory) stat() error {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, d.Local, 0, unix.STATX_BASIC_STATS, &st); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return unix.ENOTDIR
	}

	d.UID = int(st.Uid)
	d.GID = int(st.Gid)
	d.Mode = fs.FileMode(st.Mode).Perm()
	d.Device = unix.Mkdev(st.Dev_major, st.Dev_minor)
	var err error
	if d.MountPoint, err = isMountPoint(d.Local, &st); err != nil {
		return err
	}

	var space unix.Statfs_t
	if err := unix.Statfs(d.Local, &space); err != nil {
		return err
	}
	d.setSpace(&space)
	return nil
}

func (d *Directory) setSpace(space *unix.Statfs_t) {
	d.Free = int64(space.Bavail) * space.Frsize
	d.Unsized = space.Blocks == 0
	d.NoFiles = space.Files > 0 && space.Ffree < filesToStart // some file systems have no limit
}

// isMountPoint uses the kernel's mount flag, because a bind mount can have the same device as its parent
// directory. Linux before 5.8 does not have the flag: then it compares the devices.
func isMountPoint(path string, st *unix.Statx_t) (bool, error) {
	if st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, nil
	}
	var parent unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, filepath.Dir(path), 0, unix.STATX_BASIC_STATS, &parent); err != nil {
		return false, err
	}
	return parent.Dev_major != st.Dev_major || parent.Dev_minor != st.Dev_minor, nil
}

// birthTime returns when a file was created.
func birthTime(path string) (born time.Time, known bool) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st); err != nil {
		return time.Time{}, false
	}
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)), st.Mask&unix.STATX_BTIME != 0 && st.Btime.Sec > 0
}

package disk

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// Device returns the device number of the file system that contains path, or 0 if it is not known. The number is
// the same in all containers of a host.
func Device(path string) uint64 {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return 0
	}
	return st.Dev
}

// name returns the name of a device in sysfs.
func name(device uint64) string { return fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device)) }

// InMemory reports whether path is known to be on a file system that loses its files at a reboot.
func InMemory(path string) bool { return hasType(path, unix.TMPFS_MAGIC, unix.RAMFS_MAGIC) }

// OnNetwork reports whether path is known to be on a network file system.
func OnNetwork(path string) bool {
	return hasType(path, unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC)
}

// hasType reports whether the file system that contains path has one of the types in statfs(2).
func hasType(path string, types ...uint32) bool {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return false
	}
	return slices.Contains(types, uint32(st.Type))
}

package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Sysfs is the directory in which Linux describes its block devices.
const Sysfs = "/sys"

// Shared reports whether the file systems with these device numbers have a disk in common: they are the same, or
// partitions or logical volumes on one disk. 0 is an unknown device.
func Shared(sysfs string, a, b uint64) bool {
	if a == 0 || b == 0 {
		return false
	}
	others := disks(filepath.Join(sysfs, "dev", "block", name(b)))
	return a == b || slices.ContainsFunc(disks(filepath.Join(sysfs, "dev", "block", name(a))), func(disk string) bool { return slices.Contains(others, disk) })
}

// disks returns the directories in sysfs of the disks that contain a block device. A network file system has none.
func disks(device string) (all []string) {
	device, err := filepath.EvalSymlinks(device)
	if err != nil {
		return nil
	}
	if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
		device = filepath.Dir(device)
	}

	parts, _ := os.ReadDir(filepath.Join(device, "slaves")) // only logical volumes and RAIDs consist of other devices
	if len(parts) == 0 {
		return []string{device}
	}
	for _, part := range parts {
		all = append(all, disks(filepath.Join(device, "slaves", part.Name()))...)
	}
	return all
}

// RiskShared is the kind of the risk that an archive is on the disk that etcd uses.
const RiskShared = "sameDisk"

// SizeOf returns the total size of all files. It ignores files that it cannot read, because a running etcd
// may remove some at the same time.
func SizeOf(dir string) (size int64) {
	if target, err := filepath.EvalSymlinks(dir); err == nil { // WalkDir follows no link
		dir = target
	}

	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}

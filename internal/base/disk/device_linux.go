package disk

import (
	"fmt"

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

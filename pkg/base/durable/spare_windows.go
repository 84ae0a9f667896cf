package durable

import "golang.org/x/sys/windows"

func usage(path string) (s space, err error) {
	dir, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return s, err
	}
	var free, total uint64
	err = windows.GetDiskFreeSpaceEx(dir, &free, &total, nil)
	return space{total: int64(total), free: int64(free)}, err
}

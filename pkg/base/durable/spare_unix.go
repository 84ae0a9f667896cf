//go:build unix

package durable

import "golang.org/x/sys/unix"

func usage(path string) (space, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return space{}, err
	}
	return space{total: int64(s.Blocks) * int64(s.Bsize), free: int64(s.Bavail) * int64(s.Bsize), inodes: int64(s.Files), freeInodes: int64(s.Ffree)}, nil
}

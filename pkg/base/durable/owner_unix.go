//go:build unix

package durable

import (
	"io/fs"
	"os"
	"syscall"
)

// OwnerOf returns the owner of path. It follows symbolic links.
func OwnerOf(path string) (*Owner, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	label, err := labelOf(path)
	if err != nil {
		return nil, err
	}
	uid, gid := IDs(info)
	return &Owner{UID: uid, GID: gid, Label: label}, nil
}

// IDs returns the user and the group of a file.
func IDs(info fs.FileInfo) (uid, gid int) {
	st, _ := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}

package node

import (
	"fmt"

	"github.com/dustin/go-humanize"
)

// logFileSize is the size in bytes of the files in which etcd writes its log. With less free space, the disk counts as
// full.
const logFileSize = 64 << 20

// FreeSpace returns the free bytes of the directory's file system. 0 is a full disk if known is true.
func (d *Directory) FreeSpace() (bytes int64, known bool) {
	return d.Free, d.Err == nil && d.Path != "" && !d.Unsized
}

// Shortage describes why etcd will soon stop, or cannot start, on the disk with the directory. It returns "" if
// the disk has enough space, or if that is not known.
func (d *Directory) Shortage() string {
	free, known := d.FreeSpace()
	switch {
	case d.NoFiles:
		return fmt.Sprintf("the disk with %s has no inode left for new files: etcd cannot start again", d.Path)
	case known && free < logFileSize:
		return fmt.Sprintf("the disk with %s has %s left: etcd stops when that is full", d.Path, humanize.Bytes(uint64(free)))
	}
	return ""
}

//go:build !linux

package disk

import (
	"io/fs"
	"time"
)

// Changed returns when the file was written. Nodes run Linux.
func Changed(info fs.FileInfo) time.Time { return info.ModTime() }

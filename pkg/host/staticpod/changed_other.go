//go:build !linux

package staticpod

import (
	"io/fs"
	"time"
)

// changed returns when the file was written. Nodes run Linux.
func changed(info fs.FileInfo) time.Time { return info.ModTime() }

package disk

import (
	"io/fs"
	"syscall"
	"time"
)

// Changed returns when the file was written or moved, whichever was later. mv does not change the
// modification time.
func Changed(info fs.FileInfo) time.Time {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		if placed := time.Unix(st.Ctim.Unix()); placed.After(info.ModTime()) {
			return placed
		}
	}
	return info.ModTime()
}

package node

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestFewInodes checks when a disk with free bytes counts as full.
func TestFewInodes(t *testing.T) {
	t.Parallel()
	for space, full := range map[unix.Statfs_t]bool{
		{Files: 100, Ffree: filesToStart}: false, {Files: 100, Ffree: filesToStart - 1}: true, {}: false,
	} {
		var d Directory
		if d.setSpace(&space); d.NoFiles != full {
			t.Errorf("%d of %d inodes are free: full is %t", space.Ffree, space.Files, d.NoFiles)
		}
	}
}

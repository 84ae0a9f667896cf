package disk

import (
	"path/filepath"
	"strings"
)

// ForRename returns a name of a directory from whose parent files can be renamed into it. That is dir itself, unless it is a
// symbolic link to another mount: then it is the target.
func ForRename(dir string) string {
	target, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return dir
	}
	parent, err := filepath.EvalSymlinks(filepath.Dir(dir))
	if err != nil {
		return dir
	}

	mounted, _ := ParseMountinfo(Mountinfo) // without the table, no other mount is known
	if pointOf(mounted, parent) == pointOf(mounted, filepath.Dir(target)) {
		return dir
	}
	return target
}

// pointOf returns the innermost mount point that contains a path without links, or "" for the root directory.
func pointOf(mounted []string, path string) (found string) {
	for _, point := range mounted {
		if strings.HasPrefix(path+"/", point+"/") && len(point) > len(found) {
			found = point
		}
	}
	return found
}

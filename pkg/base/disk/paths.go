package disk

import (
	"os"
	"path/filepath"
)

// Exists reports whether path leads to a file or directory that this process can see.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Inside reports whether path is dir or below it, by the rules of this machine. It does not follow links.
func Inside(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// Resolve returns an absolute path without symbolic links. Its last parts need not exist.
func Resolve(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(Resolve(parent), filepath.Base(path))
	}
	return path
}

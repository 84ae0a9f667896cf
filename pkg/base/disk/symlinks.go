package disk

import (
	"os"
	"path"
	"path/filepath"
	"strings"
)

// Locate returns where this program finds a path of the host whose root directory is root.
func Locate(root, p string) string {
	forms := LinkForms(root, p)
	return filepath.Join(root, "/", forms[len(forms)-1])
}

// LinkForms returns a path in several forms: unchanged, and then after each symbolic link in it was replaced.
// The targets of the links need not exist.
func LinkForms(root, p string) []string {
	// maxLinks is the number of symbolic links after which a path is not resolved further, because links can form a cycle.
	const maxLinks = 16
	forms := []string{path.Clean(p)}
	for range maxLinks {
		next, target := followLink(root, forms[len(forms)-1])
		if target == "" {
			break
		}
		forms = append(forms, next)
	}
	return forms
}

// followLink replaces the first symbolic link in a path. target is the link's target, or "" if the path
// contains no link.
func followLink(root, p string) (next, target string) {
	done := "/"
	rest := strings.Split(strings.Trim(p, "/"), "/")
	for i, name := range rest {
		target, err := os.Readlink(filepath.Join(root, path.Join(done, name)))
		if err == nil {
			if !path.IsAbs(target) {
				target = path.Join(done, target)
			}
			return path.Join(append([]string{target}, rest[i+1:]...)...), path.Clean(target)
		}
		done = path.Join(done, name)
	}
	return p, ""
}

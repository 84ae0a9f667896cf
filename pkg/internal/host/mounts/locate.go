package mounts

// Locate returns where this program finds a path of the host whose root directory is root. It follows symbolic links as
// the host would.
func Locate(root, path string) string {
	h := host{root: root}
	return h.local(last(h.resolve(path)))
}

package notation

import "strings"

// Inside reports whether path is dir or below it. Both are clean paths with slashes, like those of a node.
func Inside(path, dir string) bool {
	_, inside := Below(path, dir)
	return inside
}

// Below is like Inside, and also returns path relative to dir: "" for dir itself.
func Below(path, dir string) (rest string, inside bool) {
	if path == dir {
		return "", true
	}
	return strings.CutPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}

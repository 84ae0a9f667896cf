// Package nodepath parses the names of files on nodes, such as cp1:/var/backups/etcd.db.
package nodepath

import (
	"os"
	"regexp"
	"runtime"
	"strings"
)

// Path is a file or a directory on a node.
type Path struct {
	Node string // name or host of the node
	File string // absolute, with slashes
}

var (
	// form matches [USER@]NODE:/FILE. A URL has a second slash.
	form = regexp.MustCompile(`(?s)^(?:[\w.-]+@)?(\w[\w.-]*|\[[\w:.%-]+\]):(/(?:[^/].*)?)$`)
	// scheme matches a URL that lacks a slash, and a drive of Windows.
	scheme = regexp.MustCompile(`^((?i:s3|gs|azure|file|ftp|https?|unixs?)|[A-Z]):`)
)

// Parse reports whether an argument names a file on a node. A local directory with the name NODE: has precedence.
func Parse(arg string) (Path, bool) {
	parts := form.FindStringSubmatch(arg)
	if parts == nil || scheme.MatchString(arg) {
		return Path{}, false
	}
	if runtime.GOOS == "windows" && arg[1] == ':' { // a drive letter
		return Path{}, false
	}
	if _, err := os.Lstat(strings.TrimSuffix(arg, parts[2])); err == nil {
		return Path{}, false
	}
	return Path{Node: strings.Trim(parts[1], "[]"), File: parts[2]}, true
}

// Is reports whether an argument names a file on a node.
func Is(arg string) bool {
	_, is := Parse(arg)
	return is
}

// String returns the argument for p.
func (p Path) String() string {
	if plain := p.Node + ":" + p.File; Is(plain) {
		return plain
	}
	return "[" + p.Node + "]:" + p.File
}

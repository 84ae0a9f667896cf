package notation

import (
	"os"
	"regexp"
	"runtime"
	"strings"
)

// NodePath is a file or a directory on a node.
type NodePath struct {
	Node string // name or host of the node
	File string // absolute, with slashes
}

var (
	// form matches [USER@]NODE:/FILE. A URL has a second slash.
	form = regexp.MustCompile(`(?s)^(?:[\w.-]+@)?(\w[\w.-]*|\[[\w:.%-]+\]):(/(?:[^/].*)?)$`)
	// scheme matches a URL that lacks a slash, and a drive of Windows.
	scheme = regexp.MustCompile(`^((?i:s3|gs|azure|file|ftp|https?|unixs?)|[A-Z]):`)
)

// ParseNodePath reports whether an argument names a file on a node. A local directory with the name NODE: has precedence.
func ParseNodePath(arg string) (NodePath, bool) {
	parts := form.FindStringSubmatch(arg)
	if parts == nil || scheme.MatchString(arg) {
		return NodePath{}, false
	}
	if runtime.GOOS == "windows" && arg[1] == ':' { // a drive letter
		return NodePath{}, false
	}
	if _, err := os.Lstat(strings.TrimSuffix(arg, parts[2])); err == nil {
		return NodePath{}, false
	}
	return NodePath{Node: strings.Trim(parts[1], "[]"), File: parts[2]}, true
}

// IsNodePath reports whether an argument names a file on a node.
func IsNodePath(arg string) bool {
	_, is := ParseNodePath(arg)
	return is
}

// String returns the argument for p.
func (p NodePath) String() string {
	if plain := p.Node + ":" + p.File; IsNodePath(plain) {
		return plain
	}
	return "[" + p.Node + "]:" + p.File
}

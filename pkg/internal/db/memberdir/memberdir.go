// Package memberdir finds etcd's files below a path that a user has given. That path is a data directory, or its
// subdirectory "member", which may have been copied under another name.
package memberdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Dir is the path of the directory that contains "snap" and "wal".
type Dir string

// Of returns dir if it contains "snap" and no "member". Otherwise it returns dir/member, which need not exist.
func Of(dir string) Dir {
	member := filepath.Join(dir, "member")
	if isMissing(member) && !isMissing(Dir(dir).Snap()) {
		return Dir(dir)
	}
	return Dir(member)
}

// isMissing reports whether path is known not to exist.
func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Snap returns the directory with the database and the Raft snapshots.
func (d Dir) Snap() string { return filepath.Join(string(d), "snap") }

// DB returns the path of the database.
func (d Dir) DB() string { return filepath.Join(d.Snap(), "db") }

// WAL returns the directory of the WAL, unless the member has the flag --wal-dir.
func (d Dir) WAL() string { return filepath.Join(string(d), "wal") }

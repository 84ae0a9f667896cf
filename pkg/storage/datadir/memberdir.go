package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
)

// MemberDir is the path of the directory that contains "snap" and "wal".
type MemberDir string

// MemberDirOf returns dir if it contains "snap" and no "member". Otherwise it returns dir/member, which need not exist.
func MemberDirOf(dir string) MemberDir {
	member := filepath.Join(dir, "member")
	if isMissing(member) && !isMissing(MemberDir(dir).Snap()) {
		return MemberDir(dir)
	}
	return MemberDir(member)
}

// Around returns the data directory that is dir or contains it, or "" if there is none. dir need not exist.
func Around(dir string) string {
	for dir = disk.Resolve(dir); ; dir = filepath.Dir(dir) {
		if disk.Exists(MemberDir(filepath.Join(dir, "member")).DB()) {
			return dir
		}
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
}

// isMissing reports whether path is known not to exist.
func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Snap returns the directory with the database and the Raft snapshots.
func (d MemberDir) Snap() string { return filepath.Join(string(d), "snap") }

// DB returns the path of the database.
func (d MemberDir) DB() string { return filepath.Join(d.Snap(), "db") }

// WAL returns the directory of the WAL, unless the member has the flag --wal-dir.
func (d MemberDir) WAL() string { return filepath.Join(string(d), "wal") }
